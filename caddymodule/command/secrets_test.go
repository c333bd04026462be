//go:build unix

package command

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const testToken = "0123456789abcdefghijklmnop"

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
		if _, errs, code := run(args...); code != cli.ExitRefused || !strings.Contains(errs, "use --pass-secrets there") {
			t.Errorf("%s within a run exits with %d, stderr %q", inner[0], code, errs)
		}
		if _, errs, code := run(append([]string{"--pass-secrets"}, args...)...); code != 0 {
			t.Errorf("%s within a run with --pass-secrets exits with %d, stderr %q", inner[0], code, errs)
		}
	}
	if _, errs := s.want(cli.ExitRefused, "acquire", "inner"); strings.Contains(errs, "--pass-secrets") {
		t.Errorf("outside a run: got %q, want no hint about --pass-secrets", errs)
	}
}
