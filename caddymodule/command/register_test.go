package command

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/leaks"
	"github.com/caddylock/caddylock/test/platform"
)

func TestMain(m *testing.M) {
	if caddytest.IsCaddy() {
		caddycmd.RegisterCommand(caddycmd.Command{Name: "zone", Short: "Prints the local zone", Func: printZone})
		caddycmd.Main()
		return
	}
	leaks.Main(m)
}

// printZone stands for the commands of Caddy and of other plugins.
func printZone(caddycmd.Flags) (int, error) {
	_, err := fmt.Print(time.Now().Format("MST"))
	return 0, err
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

func TestProcessPOSIXZoneAppliesToLockAndNotToTheRestOfCaddy(t *testing.T) {
	t.Parallel()
	platform.SkipOnWindows(t, "sets TZ, which Go ignores there")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	home := caddytest.NewHome(t)
	home.Binary = self
	inJapan := func(args ...string) string {
		cmd := home.Command(args...)
		cmd.Env = append(cmd.Env, "TZ=JST-9")
		out, _ := cmd.CombinedOutput() // The output shows a failure.
		return string(out)
	}

	wantPart(t, inJapan("lock", "acquire", "k", "--until", "2020-07-15 12:00 UTC"), "21:00 JST has passed")
	wantPart(t, inJapan("zone"), "UTC")
}
