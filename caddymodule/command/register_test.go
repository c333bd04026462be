package command

import (
	"strings"
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) {
	if caddytest.IsCaddy() {
		caddycmd.Main()
		return
	}
	leaks.Main(m)
}

// caddyLock runs a subcommand that must exit with code, and returns what it printed.
func caddyLock(t *testing.T, home *caddytest.Home, code int, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, errs strings.Builder
	cmd := home.Command(append([]string{"lock"}, args...)...)
	cmd.Args[0] = "caddy"
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() != code {
		t.Fatalf("caddy lock %q: got %v, want exit code %d; stderr %q", args, err, code, &errs)
	}
	if code != 0 && strings.Count(errs.String(), "\n") > 1 {
		t.Errorf("caddy lock %q: got stderr %q, want one line", args, &errs)
	}
	return out.String(), errs.String()
}

func wantPart(t *testing.T, text, part string) {
	t.Helper()
	if !strings.Contains(text, part) {
		t.Errorf("missing %q in\n%s", part, text)
	}
}

func TestProcessCaddyHasClientAndOperatorCommands(t *testing.T) {
	t.Parallel()
	home := caddytest.NewHome(t)
	for _, name := range []string{"acquire", "show"} {
		_, stderr := caddyLock(t, home, cli.ExitUsage, name)
		wantPart(t, stderr, "caddy lock "+name+": expected a key")
	}
}
