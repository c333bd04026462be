//go:build unix

package processtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/commands"
	"github.com/caddylock/caddylock/test/poll"
)

// maxClientSize bounds the size of caddylock in bytes, as it is linked for a release.
const maxClientSize = 15_000_000

func TestCaddylock(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*installation){
		"is small":                              (*installation).testSize,
		"has the help of caddy lock":            (*installation).testHelp,
		"has the results of caddy lock":         (*installation).testResults,
		"has the completions of caddy lock":     (*installation).testCompletions,
		"has commands of its own":               (*installation).testOwnCommands,
		"uses the name that the user typed":     (*installation).testNames,
		"finds the server's program":            (*installation).testServerLookup,
		"works without the server's program":    (*installation).testWithoutServer,
		"passes signals to a forwarded command": (*installation).testForwardedSignal,
		"runs the examples of the manual":       (*installation).testManual,
		"keeps signals ignored":                 (*installation).testIgnoredSignals,
	} {
		t.Run(name, func(t *testing.T) { test(install(t)) })
	}
}

// installation has a running server, and a directory with caddylock and caddylock-server.
type installation struct {
	*adminShell
	clientPath, serverPath string
	// searchDir is the only directory in PATH. It starts empty.
	searchDir string
}

func install(t *testing.T) *installation {
	t.Helper()
	o := newOperator(t)
	in := &installation{o, o.Path("caddylock"), o.Path("caddylock-server"), t.TempDir()}
	in.must(os.Link(clientBinary, in.clientPath))
	in.must(os.Symlink(o.caddy().Path, in.serverPath))
	return in
}

func (in *installation) must(err error) {
	in.t.Helper()
	if err != nil {
		in.t.Fatal(err)
	}
}

func (in *installation) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = in.Dir, append(in.caddy().Env, "PATH="+in.searchDir)
	return cmd
}

// expect runs program, and checks its exit code and a part of its output.
func (in *installation) expect(program, args string, code int, part string) {
	in.t.Helper()
	stdout, stderr, got := in.finish(in.command(program, strings.Fields(args)...))
	if got != code || !strings.Contains(stdout+stderr, part) {
		in.t.Errorf("%s %s: got exit code %d and %q, want %d and %q", program, args, got, stdout+stderr, code, part)
	}
}

// expectSame checks that both programs exit with code, and print the same apart from their names.
// It compares only what keep returns of each output.
func (in *installation) expectSame(keep func(output string) string, code int, args ...string) {
	in.t.Helper()
	wantOut, wantErr := in.wantOf(code, in.caddy(append([]string{"lock"}, args...)...))
	const format = "stdout %s\nstderr %s"
	want := strings.ReplaceAll(fmt.Sprintf(format, wantOut, wantErr), "caddy lock", "caddylock")
	stdout, stderr, gotCode := in.finish(in.command(in.clientPath, args...))
	if got := fmt.Sprintf(format, stdout, stderr); gotCode != code || keep(got) != keep(want) {
		in.t.Errorf("caddylock %q\ngot exit code %d and\n%s\nwant %d and\n%s", args, gotCode, got, code, want)
	}
}

// figure matches a word with a digit, and the words that belong to it if it is a date or a duration.
var figure = regexp.MustCompile(`(less than |[A-Z][a-z]{2} )?\S*\d\S*( s\b)?`)

// withoutFigures drops all that may depend on the moment of a call.
func withoutFigures(output string) string { return figure.ReplaceAllString(output, "") }

func whole(output string) string { return output }

func (in *installation) testSize() {
	info, err := os.Stat(in.clientPath)
	in.must(err)
	if info.Size() > maxClientSize {
		in.t.Errorf("caddylock has %d bytes, want at most %d", info.Size(), maxClientSize)
	}
}

// The help includes every flag and its default.
func (in *installation) testHelp() {
	for _, cmd := range commands.NewProgram(cli.NewSystem("caddylock"), "").Commands() {
		if cmd.GroupID != "" {
			in.expectSame(whole, 0, cmd.Name(), "--help")
		}
	}
	in.expect(in.clientPath, "help status", 0, "caddylock status --watch")
}

func (in *installation) testResults() {
	token := in.acquire("held")
	admin := " --address " + in.admin
	in.writeExecutable("job", "#!/bin/sh\necho $LOCK_KEY; exit 3\n")
	in.must(os.WriteFile(in.Path("bad"), []byte("too short\n"), 0o600))
	for args, code := range map[string]int{
		"ping":                            0,
		"query free --json":               0,
		"keep held --lease 1h " + token:   0,
		"history" + admin:                 0,
		"denials" + admin:                 0,
		"run k -- ./job":                  3,
		"run k -- ./missing":              cli.ExitNotFound,
		"run k -- ./caddy.json":           cli.ExitNoExec,
		"acquire held --try":              cli.ExitTimeout,
		"acquire k --lease 1000d":         cli.ExitRefused,
		"release free 1":                  cli.ExitNotHeld,
		"show a…z" + admin:                cli.ExitNotHeld,
		"ping --addr unix/missing":        cli.ExitUnavailable,
		"acquire k --ttl 1s":              cli.ExitUsage,
		"bench --workload x":              cli.ExitUsage,
		"status --follow":                 cli.ExitUsage,
		"unlock":                          cli.ExitUsage,
		"failover":                        cli.ExitUsage,
		"query k --access-token-file bad": cli.ExitUsage,
		admin + " show -- --free":         cli.ExitNotHeld,
	} {
		keep := whole
		if code == 0 || code == cli.ExitTimeout || code == cli.ExitRefused { // These can name a time.
			keep = withoutFigures
		}
		in.expectSame(keep, code, strings.Fields(args)...)
	}
}

func (in *installation) testCompletions() {
	in.acquire("deploy/prod")
	for typed, part := range map[string]string{
		"sta": "status\t", "run --le": "--lease\t", "status --w": "--watch\t", "status --": "--help\t",
		"may team-a ": "acquire", "status --config ": ":0\n",
		"show --address " + in.admin + " dep": "deploy/prod\n",
	} {
		want, _, _ := in.finish(in.caddy(strings.Split("__complete lock "+typed, " ")...))
		got, _, _ := in.finish(in.command(in.clientPath, strings.Split("__complete "+typed, " ")...))
		if got != want || !strings.Contains(got, part) {
			in.t.Errorf("completing %q: got %q, want %q with %q", typed, got, want, part)
		}
	}
}

func (in *installation) testOwnCommands() {
	in.expect(in.clientPath, "version", 0, "caddylock version 1.2.3\n")
	in.expect(in.clientPath, "--version", 0, "caddylock version 1.2.3\n")
	in.expect(in.clientPath, "completion bash", 0, "__start_caddylock")
	in.expect(in.clientPath, "completion tcsh", cli.ExitUsage, "choose from bash, fish")
	in.expect(in.clientPath, "completion bash extra", cli.ExitUsage, `"extra"`)
	stdout, stderr, code := in.finish(in.command(in.clientPath))
	wantParts(in.t, stderr, "Client Commands:\n", "caddylock: missing command")
	if stdout != "" || code != cli.ExitUsage {
		in.t.Errorf("without a command: got exit code %d and the output %q, want a usage error and none", code, stdout)
	}
	in.expect(in.clientPath, "lock run k --try -- true", cli.ExitUsage, `leave out "lock"`)
	in.expect(in.clientPath, "lock status", cli.ExitUsage, `leave out "lock"`)
	in.expect(in.clientPath, "reload --config Caddyfile", cli.ExitUsage, "'caddylock-server reload'")
	in.expect(in.clientPath, "aquire k --try", cli.ExitUsage, "did you mean acquire?")
}

func (in *installation) testNames() {
	link := filepath.Join(in.searchDir, "lk")
	in.must(os.Symlink(in.clientPath, link))
	in.expect(link, "run --help", 0, "Usage:\n  lk run KEY")
	in.expect(link, "show", cli.ExitUsage, "lk show: expected a key")
	in.expect(link, "completion bash", 0, "__start_lk lk")
	in.expect(in.serverPath, "lock show --help", 0, "Usage:\n  caddylock-server lock show KEY")
	in.expect(in.serverPath, "lock show", cli.ExitUsage, "caddylock-server lock show: expected a key")
}

func (in *installation) testServerLookup() {
	const ls = "ls a/ --config Caddyfile"
	in.must(os.WriteFile(in.Path("Caddyfile"), []byte("{\n\tadmin "+in.admin+"\n}\n"), 0o600))
	in.acquire("a/held")
	in.writeExecutable("other", "#!/bin/sh\necho \"from PATH: $*\"; exit 9\n")
	in.must(os.Symlink(in.Path("other"), filepath.Join(in.searchDir, "caddylock-server")))
	in.expect(in.clientPath, ls, 0, "a/held")
	in.expect(in.clientPath, "__complete show --config Caddyfile a", 0, "a/held\n:4\n")
	in.must(os.Rename(in.serverPath, filepath.Join(in.searchDir, "caddy")))
	in.expect(in.clientPath, ls, 9, "from PATH: lock "+ls+"\n")
	in.must(os.Remove(filepath.Join(in.searchDir, "caddylock-server")))
	in.expect(in.clientPath, "may a query k --config caddy.json", 0, "yes: a may query k")
	in.expect(in.clientPath, "may a take k --config Caddyfile", cli.ExitUsage, "caddylock may: unknown operation")
}

func (in *installation) testWithoutServer() {
	in.must(os.Remove(in.serverPath))
	in.writeExecutable("without-plugin", "#!/bin/sh\nexit 1\n")
	in.must(os.Symlink(in.Path("without-plugin"), filepath.Join(in.searchDir, "caddy")))
	in.acquire("held")
	in.expect(in.clientPath, "status --address "+in.admin+" --config Caddyfile", 0, "1 key is held")
	in.expect(in.clientPath, "ls --config caddy.json", 0, "held")
	in.expect(in.clientPath, "ls --config without-plugin", cli.ExitUsage, "pass --adapter")
	in.expect(in.clientPath, "access-token", 0, "token_sha256")
	for _, args := range []string{"status -c Caddyfile", "status -c a.caddyfile", "status -c a -a caddyfile", "may a query k -c caddy.json"} {
		in.expect(in.clientPath, args, cli.ExitNotFound, "pass --address")
	}
	in.expect(in.clientPath, "__complete show -c Caddyfile k", 0, ":4\n")
	in.writeExecutable("caddylock-server", "\x00")
	in.expect(in.clientPath, "status -c Caddyfile", cli.ExitNoExec, "caddylock-server cannot be executed")
	in.expect(in.clientPath, "__complete show -c Caddyfile k", 0, ":4\n")
}

func (in *installation) testForwardedSignal() {
	in.must(os.Remove(in.serverPath))
	in.writeExecutable("caddylock-server", "#!/bin/sh\ntrap 'exit 9' TERM; echo begun >out; read line\n")
	cmd := in.command(in.clientPath, "events", "--config", "Caddyfile")
	_, err := cmd.StdinPipe() // The script blocks on it.
	in.must(err)
	in.must(cmd.Start())
	in.t.Cleanup(func() { _ = cmd.Process.Kill() })
	poll.Until(in.t, "the command has begun", func() bool { return in.read("out") != "" })
	in.must(cmd.Process.Signal(syscall.SIGTERM))
	in.wantExit(cmd, 9)
}

// Finding the ignored signals depends on the layout of the binary, so each program needs this test.
func (in *installation) testIgnoredSignals() {
	if runtime.GOOS != "linux" {
		in.t.Skip("only Linux keeps SIGTERM ignored")
	}
	for _, program := range []string{"./caddylock", "./caddylock-server lock"} {
		script := `trap '' TERM; ` + program + ` run k -- sh -c 'kill -TERM $$; exit 3'`
		if _, stderr, code := in.finish(in.inShell("sh", script)); code != 3 {
			in.t.Errorf("%s: got exit code %d, want 3; stderr %q", program, code, stderr)
		}
	}
}

// localSSH stands in for ssh. It runs its last argument here, and finds the team's file in this folder.
const localSSH = `#!/bin/sh
for command; do :; done
echo "LOCK_NAME=deploy" >client.env
exec sh -c "$(echo "$command" | sed 's|/etc/billing/||')"
`

func (in *installation) testManual() {
	in.writeExecutable("ssh", localSSH)
	in.writeExecutable("deploy.sh", "#!/bin/sh\necho deployed with token ${LOCK_TOKEN:?}\n")
	page, err := os.ReadFile("../../../docs/use/command-line.md")
	in.must(err)
	script := `set -e; PATH="$PWD:$PATH"` + "\n"
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		script += block[1]
	}
	stdout, stderr, code := in.finish(in.inShell("sh", script))
	if code != 0 || stderr != "" || !in.isFree("billing/prod") {
		in.t.Errorf("got exit code %d and stderr %q, want success and a released lock", code, stderr)
	}
	wantParts(in.t, stdout, "locked with token", "deployed with token", "billing/prod held")
}
