//go:build unix

package processtest

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// The two lines that access-token prints are enough to set up the client and the server.
func TestProcessAuthenticatesWithAccessToken(t *testing.T) {
	s := newShell(t)
	out, _ := s.want(0, "access-token")
	var token, hash string
	if _, err := fmt.Sscanf(out, "LOCK_ACCESS_TOKEN=%s\ntoken_sha256 %s\n", &token, &hash); err != nil {
		t.Fatalf("%v in %q", err, out)
	}
	if again, _ := s.want(0, "access-token"); again == out {
		t.Error("got the same access token twice")
	}
	s.serveWith(`"access":{"allow":{"query":["*"]},"clients":[{"name":"ops","token_sha256":["` + hash + `"],"allow":{"acquire":["*"]}}]}`)
	file := s.Path("token")
	if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.want(0, "run", "k", "--access-token-file", file, "--", "true")
	s.want(0, "bench", "--access-token-file", file, "--workload", "1x1", "--duration", "1ms")
	whole := s.Path("whole")
	if err := os.WriteFile(whole, []byte("\ufeff"+strings.ReplaceAll(out, "\n", "\r\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	s.want(0, "run", "k", "--access-token-file", whole, "--", "true")
	inherited := s.caddylock("run", "k", "--", "true")
	inherited.Env = append(inherited.Env, `LOCK_ACCESS_TOKEN="`+token+"\"\r")
	if _, stderr, code := s.finish(inherited); code != 0 {
		t.Errorf("with the token in the environment the exit code is %d: %s", code, stderr)
	}

	if _, stderr := s.want(cli.ExitRefused, "acquire", "k"); !strings.Contains(stderr, "access rules do not allow it (denied)") {
		t.Errorf("without the token: got %q, want a denial", stderr)
	}
	wrong := s.Path("wrong")
	if err := os.WriteFile(wrong, []byte(token+"x"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"acquire", "k", "--unavailable-after", "1ms"}, {"bench", "--duration", "1ms"}} {
		_, stderr := s.want(cli.ExitRefused, append(args, "--access-token-file", wrong)...)
		if !strings.Contains(stderr, "access token") || strings.Contains(stderr, token) {
			t.Errorf("%s with a wrong token: got %q, want an error that does not reveal it", args[0], stderr)
		}
	}
	for _, args := range [][]string{
		{"query", "k", "--access-token-file", s.Dir + "/none"}, {"query", "k", "--access-token-file", "/dev/null"}, {"access-token", "x"},
	} {
		s.want(cli.ExitUsage, args...)
	}
}

func TestProcessAdvisesSharedOnlyWhereTheRulesAllowIt(t *testing.T) {
	s := newShell(t)
	s.serveWith(`"access":{"allow":{"query":["*"],"acquire_shared":["docs/*"]}}`)
	for demand, want := range map[string]bool{
		"docs/a": true, "docs/a --try": true, "--any docs/{0..1}": true,
		"other/a": false, "other/a --try": false, "docs/a --or other/a": false,
	} {
		_, stderr := s.want(cli.ExitRefused, strings.Fields("acquire "+demand)...)
		if strings.Contains(stderr, "use --shared") != want {
			t.Errorf("%s: got %q, want the advice: %t", demand, stderr, want)
		}
	}
}

func TestProcessAccessTokenLeavesTheLoopbackUnencryptedOnlyIfTLSIsOff(t *testing.T) {
	s := newShell(t)
	s.serveWithToken()
	elsewhere := strings.Replace(s.addr, "127.0.0.1", "0.0.0.0", 1) // No loopback address, but it leads here.
	run := func(variable string, args ...string) (stderr string, code int) {
		cmd := s.caddylock(args...)
		cmd.Env = append(cmd.Env, "LOCK_ADDR="+elsewhere, "LOCK_ACCESS_TOKEN="+testToken, variable)
		_, stderr, code = s.finish(cmd)
		return stderr, code
	}

	for _, args := range [][]string{{"run", "k", "--", "true"}, {"acquire", "held"}, {"bench", "--workload", "1x1", "--duration", "1ms"}} {
		stderr, code := run("LOCK_TLS=", args...)
		if code != cli.ExitRefused || !strings.Contains(stderr, "--ca or LOCK_TLS_CA") || !strings.Contains(stderr, "--tls=false or LOCK_TLS=false") {
			t.Errorf("%s: got exit code %d and %q, want a refusal with both remedies", args[0], code, stderr)
		}
		if stderr, code := run("LOCK_TLS=false", args...); code != 0 {
			t.Errorf("%s with LOCK_TLS=false: got exit code %d: %s", args[0], code, stderr)
		}
	}
	if stderr, code := run("LOCK_TLS=", "run", "k", "--tls=false", "--", "true"); code != 0 {
		t.Errorf("with --tls=false: got exit code %d: %s", code, stderr)
	}
}
