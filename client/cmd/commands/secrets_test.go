//go:build unix

package commands

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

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

func TestWarnsOfUnencryptedAccessToken(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		addr    string
		config  *tls.Config
		args    []string
		environ string
		warned  bool
	}{
		{addr: "lock1:7301", warned: true},
		{addr: "192.0.2.1:7301", warned: true},
		{addr: "[2001:db8::1]:7301", warned: true},
		{addr: "127.0.0.1:7301"}, {addr: "localhost:7301"}, {addr: "[::1]:7301"}, {addr: "unix//run/lock.sock"},
		{addr: "lock1:7301", config: new(tls.Config)},
		{addr: "lock1:7301", args: []string{"--tls=false"}},
		{addr: "lock1:7301", environ: "LOCK_TLS=off"},
	} {
		sys, stderr := captureStderr(t, "LOCK_ACCESS_TOKEN="+testToken, c.environ)
		conn := &connection{sys: sys, flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
		addTLSFlags(conn.flags)
		if err := conn.flags.Parse(c.args); err != nil {
			t.Fatal(err)
		}
		token, err := conn.accessTokenFor([]string{"127.0.0.1:1", c.addr}, c.config)
		if warned := strings.Contains(stderr(), "the access token is sent to "+c.addr+" unencrypted"); token != testToken || err != nil || warned != c.warned {
			t.Errorf("%+v: %q (%v), stderr %q", c, token, err, stderr())
		}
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
