package system

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/packaging/check/sandbox"
)

var (
	programs = flag.String("programs", "", "the `folder` with caddy and caddylock")
	emulator = flag.String("emulator", "", "the `program` that runs them, if this system cannot")
)

const caddyfile = `{
	admin %s
	layer4 {
		%s {
			route {
				lock
			}
		}
	}
}
`

// server is one node with a data directory of its own.
type server struct {
	t                *testing.T
	dir, addr, admin string
	process          *exec.Cmd
}

// newServer returns a server that does not run yet. Commands run in its folder.
func newServer(t *testing.T) *server {
	if *programs == "" {
		t.Skip("this test needs the flag -programs")
	}
	return &server{t: t, dir: t.TempDir()}
}

func startServer(t *testing.T) *server {
	s := newServer(t)
	// Package ports reserves with UDP sockets, which Go cannot open under Wine.
	s.addr, s.admin = freeAddress(t), freeAddress(t)
	s.write("Caddyfile", fmt.Sprintf(caddyfile, s.admin, s.addr))
	t.Cleanup(s.kill)
	s.start()
	return s
}

func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	sandbox.Must(t, err)
	defer listener.Close()
	return listener.Addr().String()
}

// write creates a file in the server's folder, and returns its path.
func (s *server) write(name, text string) string {
	path := filepath.Join(s.dir, name)
	sandbox.Must(s.t, os.WriteFile(path, []byte(text), 0o700))
	return path
}

func (s *server) command(program string, args ...string) *exec.Cmd {
	path, err := filepath.Abs(filepath.Join(*programs, program))
	sandbox.Must(s.t, err)
	cmd := exec.Command(path, args...)
	if *emulator != "" {
		cmd = exec.Command(*emulator, cmd.Args...)
		// After a fork, QEMU 7.2 can hang in GLib's own allocator, if another thread was using that.
		cmd.Env = append(os.Environ(), "G_SLICE=always-malloc")
	}
	cmd.Env = append(cmd.Environ(), "LOCK_ADDR="+s.addr, "XDG_DATA_HOME="+s.dir, "XDG_CONFIG_HOME="+s.dir)
	cmd.Dir = s.dir
	return cmd
}

func (s *server) run(program string, args ...string) string {
	s.t.Helper()
	return sandbox.Run(s.t, s.command(program, args...))
}

func (s *server) configFlag() string { return "--config=" + filepath.Join(s.dir, "Caddyfile") }

func (s *server) start() {
	s.t.Helper()
	s.process = s.command("caddy", "run", s.configFlag())
	s.process.Stderr = s.t.Output()
	sandbox.Must(s.t, s.process.Start())
	sandbox.AwaitOutput(s.t, "active", s.command("caddylock", "ping", "--ready"))
}

func (s *server) kill() {
	if s.process.Process != nil {
		_ = s.process.Process.Kill()
		_ = s.process.Wait()
	}
}

func wantExitCode(t *testing.T, want int, cmd *exec.Cmd) {
	t.Helper()
	_, err := sandbox.Output(cmd)
	if cmd.ProcessState.ExitCode() != want {
		t.Fatalf("got %v, want the exit code %d", err, want)
	}
}

func TestLockSurvivesReloadKillAndRestart(t *testing.T) {
	s := startServer(t)
	token := s.run("caddylock", "acquire", "hello", "--lease=1h")
	wantHeld := func() {
		t.Helper()
		if state := s.run("caddylock", "query", "hello"); !strings.Contains(state, "token="+token) {
			t.Fatalf("got %q, want the token %s", state, token)
		}
		wantExitCode(t, 75, s.command("caddylock", "acquire", "hello", "--try"))
	}

	s.run("caddy", "reload", "--force", s.configFlag())
	wantHeld()

	s.kill()
	s.start()
	wantHeld()

	s.run("caddy", "stop", "--address", s.admin)
	sandbox.Must(t, s.process.Wait())
	s.start()
	wantHeld()

	s.run("caddylock", "status", "--address", s.admin)
	s.run("caddylock", "release", "hello", token)
	// Tokens of this century have the same number of digits.
	if next := s.run("caddylock", "acquire", "hello", "--wait=5m"); next <= token {
		t.Errorf("got the token %s after %s, want a greater one", next, token)
	}
}
