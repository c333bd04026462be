package commands

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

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

func TestAddressesAreRepeatedOrListed(t *testing.T) {
	t.Parallel()
	resolve := func(lists []string) ([]string, error) {
		c := addConnectionFlags(new(cobra.Command), new(cli.System))
		c.addrs = lists
		addrs, _, err := c.resolve()
		return addrs, err
	}
	want := []string{"a:7301", "b:1", "c:7301"}
	for _, lists := range [][]string{{"a, b:1", "c"}, {"a b:1 c"}, {"a;b:1;c"}, {"tcp://a:7301,http://b:1", "c\r\n"}} {
		if got, err := resolve(lists); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: got %q (%v), want %q", lists, got, err, want)
		}
	}
	if _, err := resolve([]string{"a,"}); cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), `address "a,": there is no address on one side of a comma`) {
		t.Errorf("a comma at the end: %v", err)
	}
}
