package caddymodule

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/ports"
)

// process is a caddy child process. It runs this test binary, or CADDYLOCK_BINARY if that is set.
type process struct {
	t    *testing.T
	home *home
	cmd  *exec.Cmd
	// log is the file that its output goes to.
	log string
	// exited is closed when the process has exited. err is valid from then on.
	exited chan struct{}
	err    error
}

// home holds the directory and the address that successive processes of one node share.
type home struct {
	t *testing.T
	// dir holds the data and the configuration. It is short, because Unix socket paths are limited.
	dir  string
	addr string
	// descriptors is the processes' limit of open files; 0 leaves it as it is.
	descriptors int

	probe     *clustertest.LeakProbe
	processes []*process
}

func newHome(t *testing.T) *home {
	t.Helper()
	dir, err := os.MkdirTemp("", "lock")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	h := &home{t: t, dir: dir, addr: ports.Free(t), probe: clustertest.NewLeakProbe(t)}
	t.Cleanup(h.clean)
	return h
}

// clean checks the running processes for leaks, and kills them. The test's clients are closed
// by then, including those that are older than a process.
func (h *home) clean() {
	for _, p := range h.processes {
		defer p.clean()
	}
	for _, p := range h.processes {
		if !isClosed(p.exited) {
			clustertest.AwaitNoLeaks(h.t, func() error { return h.probe.Check(p.cmd) })
		}
	}
}

// config returns a Caddyfile that serves locks without TLS and has an admin endpoint.
func (h *home) config(lockOptions string, more ...string) string {
	return strings.Replace(plainConfig(h.addr, lockOptions, more...), "admin off", "admin "+h.admin(), 1)
}

// admin is the address of the admin endpoint.
func (h *home) admin() string { return "unix/" + h.dir + "/admin.sock" }

// caddy returns a command that runs caddy in this home.
func (h *home) caddy(args ...string) *exec.Cmd {
	h.t.Helper()
	binary := os.Getenv("CADDYLOCK_BINARY")
	if binary == "" {
		var err error
		if binary, err = os.Executable(); err != nil {
			h.t.Fatal(err)
		}
	}
	cmd := exec.Command(binary, args...)
	if h.descriptors != 0 {
		limited := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, h.descriptors)
		cmd = exec.Command("sh", append([]string{"-c", limited, binary}, args...)...)
	}
	cmd.Dir = h.dir
	cmd.Env = append(os.Environ(), asCaddy+"=1", "HOME="+h.dir, "XDG_DATA_HOME="+h.dir, "XDG_CONFIG_HOME="+h.dir)
	return cmd
}

// write writes a configuration file.
func (h *home) write(config string) string {
	h.t.Helper()
	path := filepath.Join(h.dir, "Caddyfile")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		h.t.Fatal(err)
	}
	return path
}

// start runs caddy with a configuration. It is killed when the test ends.
func (h *home) start(config string) *process {
	h.t.Helper()
	p := &process{t: h.t, home: h, exited: make(chan struct{})}
	p.cmd = h.caddy("run", "--config", h.write(config), "--adapter", "caddyfile")
	log, err := os.CreateTemp(h.dir, "log")
	must(h.t, err)
	defer func() { _ = log.Close() }()
	p.log = log.Name()
	p.cmd.Stdout, p.cmd.Stderr = log, log
	h.probe.Attach(p.cmd)
	if err := p.cmd.Start(); err != nil {
		h.t.Fatal(err)
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.exited)
	}()
	h.processes = append(h.processes, p)
	return p
}

// serve runs caddy with a configuration and waits until it answers.
func (h *home) serve(config string) *process {
	h.t.Helper()
	p := h.start(config)
	p.wantReady()
	return p
}

// clean kills the process and prints its log if the test failed.
func (p *process) clean() {
	_ = p.cmd.Process.Kill()
	<-p.exited
	if p.t.Failed() {
		p.t.Logf("the log of caddy:\n%s", p.output())
	}
}

func (p *process) output() string {
	out, err := os.ReadFile(p.log)
	if err != nil {
		p.t.Error(err)
	}
	return string(out)
}

// wantReady waits until the lock server is ready. It may listen earlier, because Caddy starts apps
// in random order.
func (p *process) wantReady() {
	p.t.Helper()
	eventually(p.t, func() error {
		select {
		case <-p.exited:
			p.t.Fatalf("caddy exited: %v", p.err)
		default:
		}
		return checkReady(p.home.addr)
	})
}

// checkReady returns an error unless the server at addr answers a query.
func checkReady(addr string) error {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := io.WriteString(conn, "Q unused\n"); err != nil {
		return err
	}
	answer, err := bufio.NewReader(conn).ReadString('\n')
	if err == nil && !strings.HasPrefix(answer, "Q 0 ") {
		err = fmt.Errorf("got %q, want a free key", answer)
	}
	return err
}

func (p *process) signal(sig syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(sig); err != nil {
		p.t.Fatal(err)
	}
}

// wantExit waits for the process to exit and returns its status.
func (p *process) wantExit() int {
	p.t.Helper()
	select {
	case <-p.exited:
	case <-time.After(testTimeout):
		p.t.Fatal("timed out waiting for caddy to exit")
	}
	if exit, ok := errors.AsType[*exec.ExitError](p.err); ok {
		return exit.ExitCode()
	}
	return 0
}

// wantStopped waits for the process to exit with status 0.
func (p *process) wantStopped() {
	p.t.Helper()
	if status := p.wantExit(); status != 0 {
		p.t.Fatalf("caddy exited with status %d", status)
	}
}

// kill sends SIGKILL and waits for the process to exit.
func (p *process) kill() {
	p.t.Helper()
	p.signal(syscall.SIGKILL)
	p.wantExit()
}
