package commands

import (
	"io"
	"os"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

func TestWarnsOfTypographicQuotesInKey(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"deploy/prod": "", "o'brien/x": "", "größe 日本": "",
		"“deploy/prod”": "caddylock: warning: the key \"“deploy/prod”\" contains the character “ (U+201C), which makes it a different key\n",
	} {
		read, write, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		warnOfOddKeys(&cli.System{Name: "caddylock", Stderr: write}, key)
		_ = write.Close()
		if stderr, err := io.ReadAll(read); err != nil || string(stderr) != want {
			t.Errorf("%q: got %q (%v), want %q", key, stderr, err, want)
		}
		_ = read.Close()
	}
}
