//go:build unix

package command

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	_ "github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/leaks"
	"github.com/caddylock/caddylock/test/ports"
)

// asCaddy is the environment variable that makes this test binary act as caddy.
const asCaddy = "CADDYLOCK_TEST_AS_CADDY"

// testTimeout bounds every wait for an expected event.
const testTimeout = 30 * time.Second

func TestMain(m *testing.M) {
	if os.Getenv(asCaddy) != "" {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	restoreSignalsForChildren()
	effort.RaiseParallelism()
	leaks.Main(m)
}

// restoreSignalsForChildren makes child processes start with the default action for SIGINT and
// SIGHUP, even if the tests run in the background or under nohup. An ignored signal stays ignored
// across exec, but a caught one is reset.
func restoreSignalsForChildren() {
	for _, sig := range []os.Signal{syscall.SIGINT, syscall.SIGHUP} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
}

// shell runs "caddy lock" processes against its own server. They use this test binary, or
// CADDYLOCK_BINARY if it is set.
type shell struct {
	t         *testing.T
	dir, addr string
	// admin is the address of Caddy's admin endpoint; empty for none.
	admin string

	probe   *clustertest.LeakProbe
	servers []*exec.Cmd
}

func newShell(t *testing.T) *shell {
	t.Helper()
	t.Parallel()
	s := &shell{t: t, dir: t.TempDir(), addr: ports.Free(t), probe: clustertest.NewLeakProbe(t)}
	t.Cleanup(s.clean)
	return s
}

// clean checks the running servers for leaks, and kills them. Their clients have ended by then.
func (s *shell) clean() {
	defer func() {
		for _, server := range s.servers {
			_ = server.Process.Kill()
			_ = server.Wait()
		}
	}()
	for _, server := range s.servers {
		clustertest.AwaitNoLeaks(s.t, func() error { return s.probe.Check(server) })
	}
}

func (s *shell) caddy(args ...string) *exec.Cmd {
	s.t.Helper()
	binary := os.Getenv("CADDYLOCK_BINARY")
	if binary == "" {
		var err error
		if binary, err = os.Executable(); err != nil {
			s.t.Fatal(err)
		}
	}
	cmd := exec.Command(binary, args...)
	cmd.Args[0] = "caddy"
	cmd.Dir = s.dir
	// With the default GOGC, a short-lived caddy spends a fifth of its time on collections.
	cmd.Env = append(os.Environ(), asCaddy+"=1", "GOGC=400", "LOCK_ADDR="+s.addr,
		"HOME="+s.dir, "XDG_DATA_HOME="+s.dir, "XDG_CONFIG_HOME="+s.dir)
	return cmd
}

// serve starts the server and waits until it answers.
func (s *shell) serve() *exec.Cmd {
	s.t.Helper()
	return s.serveWith("")
}

// serveWith is serve with options of the lock app in JSON.
func (s *shell) serveWith(options string) *exec.Cmd {
	s.t.Helper()
	config := filepath.Join(s.dir, "caddy.json")
	text := fmt.Sprintf(`{"admin":{"disabled":%t,"listen":%q},"apps":{"lock":{%s},"layer4":{"servers":{"locks":{"listen":[%q],`+
		`"routes":[{"handle":[{"handler":"lock"}]}]}}}}}`, s.admin == "", s.admin, options, s.addr)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	server := s.caddy("run", "--config", config)
	s.probe.Attach(server)
	if err := server.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.servers = append(s.servers, server)
	s.eventually("the server answers", s.isReady)
	return server
}

// isReady reports whether the server answers a query. It costs much less than a process.
func (s *shell) isReady() bool {
	network, addr := "tcp", s.addr
	if path, ok := strings.CutPrefix(addr, "unix/"); ok {
		network, addr = "unix", path
	}
	conn, err := net.DialTimeout(network, addr, testTimeout)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	fmt.Fprintln(conn, "Q probe")
	reply, _ := bufio.NewReader(conn).ReadString('\n')
	return strings.HasPrefix(reply, "Q 0 ")
}

func (s *shell) eventually(what string, condition func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(testTimeout); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// lock runs a subcommand to its end.
func (s *shell) lock(args ...string) (stdout, stderr string, code int) {
	s.t.Helper()
	return s.finish(s.caddy(append([]string{"lock"}, args...)...))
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
	stdout, stderr, got := s.lock(args...)
	if got != code {
		s.t.Fatalf("caddy lock %q: got exit code %d, want %d; stderr %q", args, got, code, stderr)
	}
	if code != 0 && strings.Count(stderr, "\n") > 1 {
		s.t.Errorf("caddy lock %q: got stderr %q, want one line", args, stderr)
	}
	return stdout, stderr
}

func (s *shell) isFree(key string) bool {
	s.t.Helper()
	out, _ := s.want(0, "query", key)
	return out == key+" free\n"
}

// startRun starts "caddy lock run" and waits until the script prints "begun".
func (s *shell) startRun(key string, flags []string, script string) *exec.Cmd {
	s.t.Helper()
	args := append(append([]string{"lock", "run", key}, flags...), "--", "sh", "-c", script)
	cmd := s.caddy(args...)
	out, err := os.Create(filepath.Join(s.dir, "out-"+strings.ReplaceAll(key, "/", "-")))
	if err != nil {
		s.t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	_ = out.Close()
	s.t.Cleanup(func() { _ = cmd.Process.Kill() })
	s.eventually("the command has begun", func() bool { return s.printed(key, "begun") })
	return cmd
}

func (s *shell) printed(key, what string) bool {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(s.dir, "out-"+strings.ReplaceAll(key, "/", "-")))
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
