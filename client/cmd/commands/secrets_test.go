//go:build unix

package commands

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const testToken = "0123456789abcdefghijklmnop"

// captureStderr returns a system and a function that returns its standard error so far.
func captureStderr(t *testing.T, environ ...string) (*cli.System, func() string) {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return &cli.System{Stderr: file, Environ: environ}, func() string {
		text, err := os.ReadFile(file.Name())
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
}

func TestWithoutSecretsRemovesSecrets(t *testing.T) {
	t.Parallel()
	got := withoutSecrets([]string{"PATH=/bin", "LOCK_ACCESS_TOKEN=a=b", "LOCK_SECRET=x", "OLD_LOCK_SECRET=x", "LOCK_ADDR=a:1", "LOCK_TLS_KEY=/key", "LOCK_SECRET_FILE=/x", "LOCK_ACCESS_TOKEN_FILE=/y", "CLOCK_SECRET=y"})
	want := []string{"PATH=/bin", "LOCK_ADDR=a:1", "LOCK_TLS_KEY=/key", "LOCK_SECRET_FILE=/x", "LOCK_ACCESS_TOKEN_FILE=/y", "CLOCK_SECRET=y", "LOCK_WITHHELD=LOCK_ACCESS_TOKEN"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if got := withoutSecrets([]string{"LOCK_SECRET=x", "A=1"}); !slices.Equal(got, []string{"A=1"}) {
		t.Errorf("without an access token: %q", got)
	}
}

func TestCertificateKeyIsPrivateFile(t *testing.T) {
	t.Parallel()
	cert, key := selfSigned(t)
	if err := os.Chmod(key, 0o666); err != nil {
		t.Fatal(err)
	}
	_, err := resolveTLS("--cert " + cert + " --key " + key)
	if cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), "has mode 0666, so others can write it; run chmod 600 "+key) {
		t.Errorf("a key that others may write: %v", err)
	}
}
