package clustertest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

const (
	// probeVariable names the Unix socket at which a process answers its probe.
	probeVariable = "CADDYLOCK_CLUSTERTEST_LEAK_PROBE"
	// noLeaks is the answer of a process that has leaked nothing.
	noLeaks = "ok"
)

// LeakProbe asks a caddy process to check itself for leaks. It has its own socket, so it also works
// without an admin endpoint.
type LeakProbe struct{ socket string }

// NewLeakProbe returns a probe that works until the test ends.
func NewLeakProbe(tb testing.TB) *LeakProbe {
	tb.Helper()
	return &LeakProbe{filepath.Join(socketDir(tb), "pid-")}
}

// Attach enables the probe in cmd. Call it before cmd starts. One probe can serve many commands.
func (p *LeakProbe) Attach(cmd *exec.Cmd) { cmd.Env = append(cmd.Env, probeVariable+"="+p.socket) }

// Check returns an error if the process has more in use than a server without clients needs.
// Poll it after the clients have disconnected. A process that has ended passes. So does a
// program without [AnswerLeakProbe], such as a released caddy, unless it is this test binary.
func (p *LeakProbe) Check(cmd *exec.Cmd) error {
	conn, err := net.Dial("unix", fmt.Sprint(p.socket, cmd.Process.Pid))
	self, _ := os.Executable()
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist) && cmd.Path != self {
		return nil
	}
	if err != nil {
		return fmt.Errorf("asking for leaks (does TestMain call AnswerLeakProbe?): %w", err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(Timeout))
	answer, err := io.ReadAll(conn)
	if err != nil {
		return fmt.Errorf("asking for leaks: %w", err)
	}
	if string(answer) != noLeaks {
		return fmt.Errorf("caddy has leaked: %s", answer)
	}
	return nil
}

// AnswerLeakProbe answers this process's probe in the background, if it has one. TestMain calls
// it before it runs caddy.
func AnswerLeakProbe() {
	socket := os.Getenv(probeVariable)
	if socket == "" {
		return
	}
	socket = fmt.Sprint(socket, os.Getpid())
	_ = os.Remove(socket) // An earlier process of the test may have had the same ID.
	listener, err := net.Listen("unix", socket)
	if err != nil {
		panic(err)
	}
	before := openDescriptors()
	go func() {
		for ; ; time.Sleep(time.Millisecond) {
			conn, err := listener.Accept()
			if err != nil {
				continue // A flood can use up the descriptors for a moment.
			}
			answer := noLeaks
			if err := checkProcess(before); err != nil {
				answer = err.Error()
			}
			_, _ = io.WriteString(conn, answer)
			_ = conn.Close()
		}
	}()
}

// AwaitIdle waits until the running nodes have freed all resources of their clients. Every client
// must have disconnected. The cluster also calls AwaitIdle when its test ends.
func (c *Cluster) AwaitIdle() {
	c.tb.Helper()
	for _, n := range c.Nodes {
		AwaitNoLeaks(c.tb, n.checkIdle)
	}
}

func (n *Node) checkIdle() error {
	if !n.Running() {
		return nil
	}
	if err := n.probe.Check(n.cmd); err != nil {
		return fmt.Errorf("%s: %w", n.Addr, err)
	}
	return nil
}
