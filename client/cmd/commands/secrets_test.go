//go:build unix

package commands

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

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
