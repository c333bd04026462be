//go:build unix

package command

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestWithoutSecretsRemovesSecrets(t *testing.T) {
	t.Parallel()
	got := withoutSecrets([]string{"PATH=/bin", "LOCK_ACCESS_TOKEN=a=b", "LOCK_SECRET=x", "OLD_LOCK_SECRET=x", "LOCK_ADDR=a:1", "LOCK_TLS_KEY=/key", "LOCK_SECRET_FILE=/x", "CLOCK_SECRET=y"})
	want := []string{"PATH=/bin", "LOCK_ADDR=a:1", "LOCK_TLS_KEY=/key", "LOCK_SECRET_FILE=/x", "CLOCK_SECRET=y", "LOCK_WITHHELD=LOCK_ACCESS_TOKEN"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if got := withoutSecrets([]string{"LOCK_SECRET=x", "A=1"}); !slices.Equal(got, []string{"A=1"}) {
		t.Errorf("without an access token: %q", got)
	}
}

// The command cannot leak a token that it does not have. A nested "caddy lock" explains why the
// token is missing.
func TestProcessAccessTokenNeedsPassSecrets(t *testing.T) {
	s := newShell(t)
	s.serveWith(fmt.Sprintf(`"access":{"allow":{"query":["probe"]},"clients":[{"name":"ops","token_sha256":["%x"],"allow":{"acquire":["*"]}}]}`,
		sha256.Sum256([]byte(testToken))))
	run := func(args ...string) (stdout, stderr string, code int) {
		cmd := s.caddy(append([]string{"lock", "run", "k"}, args...)...)
		cmd.Env = append(cmd.Env, "LOCK_ACCESS_TOKEN="+testToken, "LOCK_SECRET="+testToken)
		return s.finish(cmd)
	}
	if out, errs, code := run("--", "env"); code != 0 || strings.Contains(out, testToken) || !strings.Contains(out, "LOCK_KEY=k\n") {
		t.Errorf("the command exits with %d, stderr %q and has the variables\n%s", code, errs, out)
	}
	if out, _, code := run("--pass-secrets", "--", "env"); code != 0 || strings.Count(out, testToken) != 2 {
		t.Errorf("with --pass-secrets it exits with %d and has the variables\n%s", code, out)
	}
	caddy := s.caddy().Path
	for _, inner := range [][]string{{"run", "inner", "--", "true"}, {"acquire", "inner", "--try"}, {"bench", "--workload", "1x1", "--duration", "1ms"}} {
		args := append([]string{"--", caddy, "lock"}, inner...)
		if _, errs, code := run(args...); code != exitRefused || !strings.Contains(errs, "use --pass-secrets there") {
			t.Errorf("%s within a run exits with %d, stderr %q", inner[0], code, errs)
		}
		if _, errs, code := run(append([]string{"--pass-secrets"}, args...)...); code != 0 {
			t.Errorf("%s within a run with --pass-secrets exits with %d, stderr %q", inner[0], code, errs)
		}
	}
	if _, errs := s.want(exitRefused, "acquire", "inner"); strings.Contains(errs, "--pass-secrets") {
		t.Errorf("outside a run: got %q, want no hint about --pass-secrets", errs)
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
		conn.tls.addFlags(conn.flags)
		if err := conn.flags.Parse(c.args); err != nil {
			t.Fatal(err)
		}
		token, err := conn.accessTokenFor([]string{"127.0.0.1:1", c.addr}, c.config)
		if warned := strings.Contains(stderr(), "the access token is sent to "+c.addr+" unencrypted"); token != testToken || err != nil || warned != c.warned {
			t.Errorf("%+v: %q (%v), stderr %q", c, token, err, stderr())
		}
	}
}
