//go:build unix

package processtest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const testToken = "0123456789abcdefghijklmnop"

// serveWithToken starts a server that grants locks only to clients with testToken.
func (s *shell) serveWithToken() {
	s.t.Helper()
	s.serveWith(fmt.Sprintf(`"access":{"allow":{"query":["probe"]},"clients":[{"name":"ops","token_sha256":["%x"],"allow":{"acquire":["*"]}}]}`,
		sha256.Sum256([]byte(testToken))))
}

// The command cannot leak a token that it does not have. A nested "caddylock" explains why the
// token is missing.
func TestProcessAccessTokenNeedsPassSecrets(t *testing.T) {
	s := newShell(t)
	s.serveWithToken()
	run := func(args ...string) (stdout, stderr string, code int) {
		cmd := s.caddylock(append([]string{"run", "k"}, args...)...)
		cmd.Env = append(cmd.Env, "LOCK_ACCESS_TOKEN="+testToken, "LOCK_SECRET="+testToken)
		return s.finish(cmd)
	}
	if out, errs, code := run("--", "env"); code != 0 || strings.Contains(out, testToken) || !strings.Contains(out, "LOCK_KEY=k\n") {
		t.Errorf("the command exits with %d, stderr %q and has the variables\n%s", code, errs, out)
	}
	if out, _, code := run("--pass-secrets", "--", "env"); code != 0 || strings.Count(out, testToken) != 2 {
		t.Errorf("with --pass-secrets it exits with %d and has the variables\n%s", code, out)
	}
	for _, inner := range [][]string{{"run", "inner", "--", "true"}, {"acquire", "inner", "--try"}, {"bench", "--workload", "1x1", "--duration", "1ms"}} {
		args := append([]string{"--"}, s.caddylock(inner...).Args...)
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

func TestProcessAccessTokenFileReachesNestedRun(t *testing.T) {
	s := newShell(t)
	s.serveWithToken()
	if err := os.WriteFile(s.Path("token"), []byte(testToken+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	stdout, stderr, code := s.finish(s.inShell("sh", `LOCK_ACCESS_TOKEN_FILE=token $caddylock run k -- $caddylock run inner -- env`))
	if code != 0 || stderr != "" || strings.Contains(stdout, testToken) {
		t.Errorf("got exit code %d, stderr %q and the variables\n%s", code, stderr, stdout)
	}
}

// The libraries give their advice if LOCK_WITHHELD is set.
func TestProcessAccessTokenFromAFlagCountsAsWithheld(t *testing.T) {
	s := newShell(t)
	s.serveWithToken()
	if err := os.WriteFile(s.Path("token"), []byte(testToken+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, flags := range []string{"", "--pass-secrets"} {
		stdout, stderr, code := s.finish(s.inShell("sh", `$caddylock run k --access-token-file token `+flags+` -- printenv LOCK_WITHHELD`))
		if code != 0 || stdout != "LOCK_ACCESS_TOKEN\n" {
			t.Errorf("with %q: got exit code %d, stdout %q and stderr %q", flags, code, stdout, stderr)
		}
	}
}

func TestProcessWrongAccessTokenFailsWithoutWaiting(t *testing.T) {
	s := newShell(t)
	s.serveWithToken()
	for _, args := range []string{"run k -- true", "acquire k", "keep k 1", "release k 1", "query k", "bench --workload 1x1"} {
		name, rest, _ := strings.Cut(args, " ")
		cmd := s.caddylock(strings.Fields(name + " --unavailable-after 1h " + rest)...)
		cmd.Env = append(cmd.Env, "LOCK_ACCESS_TOKEN=wrong"+testToken)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		s.wantExit(cmd, cli.ExitRefused)
	}
}

func TestProcessDoesNotPrintATokenThatASettingHasSwallowed(t *testing.T) {
	s := newShell(t)
	for variable, command := range map[string]string{
		"LOCK_ADDR=127.0.0.1:1":               "query k",
		"LOCK_ADDR=unix//no/socket":           "ping",
		"LOCK_NAME=job":                       "acquire k",
		"LOCK_TLS_CA=ca.pem":                  "run k -- true",
		"LOCK_STATUS_URL=https://127.0.0.1:1": "status",
	} {
		for _, separator := range []string{" ", "\r", ""} {
			cmd := s.caddylock(strings.Fields(command)...)
			cmd.Env = append(cmd.Env, variable+separator+"LOCK_ACCESS_TOKEN="+testToken)
			stdout, stderr := s.wantOf(cli.ExitUsage, cmd)
			name, _, _ := strings.Cut(variable, "=")
			wantParts(t, stderr, name, "its own line")
			if strings.Contains(stdout+stderr, testToken) {
				t.Errorf("%s with %s prints the token: %q", command, name, stdout+stderr)
			}
		}
	}
}
