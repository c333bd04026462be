//go:build unix

package processtest

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// testTimeout bounds every wait for an expected event.
const testTimeout = 30 * time.Second

// shell runs commands against its own server.
type shell struct {
	*caddytest.Home
	t    *testing.T
	addr string
	// admin is the address of Caddy's admin endpoint; empty for none.
	admin string
}

// newShell makes the test parallel. When the test ends, the shell checks its servers for leaks.
func newShell(t *testing.T) *shell {
	t.Helper()
	t.Parallel()
	s := &shell{addr: ports.Free(t), Home: caddytest.NewHome(t), t: t}
	t.Cleanup(func() { clustertest.AwaitNoLeaks(t, s.CheckLeaks) })
	return s
}

// subtest runs test with the same directory and server. Several goroutines may call it at once.
func (s *shell) subtest(name string, test func(*shell)) {
	s.t.Run(name, func(t *testing.T) {
		inner := *s
		inner.t = t
		test(&inner)
	})
}

// caddy returns a command of the server's program. It ends with the test at the latest.
func (s *shell) caddy(args ...string) *exec.Cmd {
	s.t.Helper()
	cmd := s.Command(args...)
	cmd.Args[0] = "caddy"
	cmd.Dir = s.Dir
	cmd.Env = append(cmd.Env, "LOCK_ADDR="+s.addr)
	cmd.Env = append(cmd.Env, "SUDO_USER=", "USER=root") // Any other user would be part of the clients' names.
	s.t.Cleanup(func() {
		if cmd.Process != nil {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
	})
	return cmd
}

// caddylock returns a command of the program under test, which calls itself caddylock in its
// messages. A script that the command runs can call that program as $caddylock.
func (s *shell) caddylock(args ...string) *exec.Cmd {
	s.t.Helper()
	cmd := s.caddy()
	program := []string{clientBinary}
	if usesCaddyLock() {
		program = []string{cmd.Path, "lock"}
		cmd.Env = append(cmd.Env, cli.NameVariable+"=caddylock")
	}
	cmd.Path = program[0]
	cmd.Args = slices.Concat(program, args)
	cmd.Env = append(cmd.Env, "caddylock="+strings.Join(program, " "))
	return cmd
}

// serve starts the server and waits until it answers.
func (s *shell) serve() *caddytest.Server {
	s.t.Helper()
	return s.serveWith("")
}

// serveWith is serve with options of the lock app in JSON.
func (s *shell) serveWith(options string) *caddytest.Server {
	s.t.Helper()
	config := s.Path("caddy.json")
	text := fmt.Sprintf(`{"admin":{"disabled":%t,"listen":%q},"apps":{"lock":{%s},"layer4":{"servers":{"locks":{"listen":[%q],`+
		`"routes":[{"handle":[{"handler":"lock"}]}]}}}}}`, s.admin == "", s.admin, options, s.addr)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	server := s.Launch(config)
	server.AwaitReady(s.addr)
	return server
}

// lock runs a subcommand to its end.
func (s *shell) lock(args ...string) (stdout, stderr string, code int) {
	s.t.Helper()
	return s.finish(s.caddylock(args...))
}

func (s *shell) finish(cmd *exec.Cmd) (stdout, stderr string, code int) {
	s.t.Helper()
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if _, ok := errors.AsType[*exec.ExitError](err); err != nil && !ok {
		s.t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// want runs a subcommand that must exit with a code, and returns what it printed.
func (s *shell) want(code int, args ...string) (stdout, stderr string) {
	s.t.Helper()
	return s.wantOf(code, s.caddylock(args...))
}

// wantOf is like want, for any command.
func (s *shell) wantOf(code int, cmd *exec.Cmd) (stdout, stderr string) {
	s.t.Helper()
	stdout, stderr, got := s.finish(cmd)
	if got != code {
		s.t.Fatalf("%q: got exit code %d, want %d; stderr %q", cmd.Args, got, code, stderr)
	}
	if code != 0 && strings.Count(stderr, "\n") > 1 {
		s.t.Errorf("%q: got stderr %q, want one line", cmd.Args, stderr)
	}
	return stdout, stderr
}

func (s *shell) isFree(key string) bool {
	s.t.Helper()
	out, _ := s.want(0, "query", key)
	return out == key+" free\n"
}

// awaitWaiter waits until one client is in the key's queue.
func (s *shell) awaitWaiter(key string) {
	s.t.Helper()
	poll.Until(s.t, "the client is queued", func() bool {
		held, _ := s.want(0, "query", key)
		return slices.Contains(strings.Fields(held), "waiters=1")
	})
}

// startRun starts "caddylock run" and waits until the script prints "begun".
func (s *shell) startRun(key string, flags []string, script string) *exec.Cmd {
	s.t.Helper()
	args := append(append([]string{"run", key}, flags...), "--", "sh", "-c", script)
	cmd := s.caddylock(args...)
	out, err := os.Create(s.Path("out-" + strings.ReplaceAll(key, "/", "-")))
	if err != nil {
		s.t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	_ = out.Close()
	poll.Until(s.t, "the command has begun", func() bool { return s.printed(key, "begun") })
	return cmd
}

func (s *shell) printed(key, what string) bool {
	s.t.Helper()
	text, err := os.ReadFile(s.Path("out-" + strings.ReplaceAll(key, "/", "-")))
	if err != nil {
		s.t.Fatal(err)
	}
	return strings.Contains(string(text), what)
}

// wantExit waits for a process to exit with a code.
func (s *shell) wantExit(cmd *exec.Cmd, code int) {
	s.t.Helper()
	stop := time.AfterFunc(testTimeout, func() { _ = cmd.Process.Kill() })
	defer stop.Stop()
	_ = cmd.Wait()
	if got := cmd.ProcessState.ExitCode(); got != code {
		s.t.Fatalf("got %v, want exit code %d", cmd.ProcessState, code)
	}
}

// isRunning reports whether a process exists and is not a zombie.
func isRunning(pid int) bool {
	state, err := exec.Command("ps", "-o", "stat=", "-p", strconv.Itoa(pid)).Output()
	return err == nil && !strings.HasPrefix(strings.TrimSpace(string(state)), "Z")
}

// start starts a subcommand whose arguments have no spaces. Its standard error goes to the file "log".
func (s *shell) start(args string) *exec.Cmd {
	s.t.Helper()
	log, err := os.Create(s.Path("log"))
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()

	cmd := s.caddylock(strings.Fields(args)...)
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	return cmd
}
