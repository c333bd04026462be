package caddytest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"
)

// The leak probe has its own Unix socket, so it also works without an admin endpoint. The test
// binaries of earlier releases answer it too, so probeVariable and noLeaks must not change.
const (
	// probeVariable has the path of the socket, to which the server appends its process ID.
	probeVariable = "CADDYLOCK_CLUSTERTEST_LEAK_PROBE"
	probePrefix   = "probe-"
	// noLeaks is the answer of a process that has leaked nothing.
	noLeaks = "ok"
)

// CheckLeaks returns an error if a running server has more in use than it needs without clients.
// Poll it after the clients have disconnected. A program without [ServeLeakProbe], such as a
// released caddy, passes unless it is this test binary.
func (h *Home) CheckLeaks() error {
	for _, s := range h.servers {
		if !s.Running() {
			continue
		}
		if err := s.checkLeaks(); err != nil {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
	}
	return nil
}

func (s *Server) checkLeaks() error {
	conn, err := net.Dial("unix", fmt.Sprint(s.home.Path(probePrefix), s.Pid()))
	self, _ := os.Executable()
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist) && s.Cmd.Path != self {
		return nil
	}
	if err != nil {
		return fmt.Errorf("asking for leaks (does TestMain call clustertest.AnswerLeakProbe?): %w", err)
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(Timeout))
	answer, err := io.ReadAll(conn)
	if err != nil {
		return fmt.Errorf("asking for leaks: %w", err)
	}
	if string(answer) != noLeaks {
		return fmt.Errorf("the process has leaked: %s", answer)
	}
	return nil
}

// ServeLeakProbe answers [Home.CheckLeaks] with the result of check, in the background. It does
// nothing unless this process is a [Server].
func ServeLeakProbe(check func() error) {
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
	go answerProbes(listener, check)
}

func answerProbes(listener net.Listener, check func() error) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			time.Sleep(time.Millisecond) // A flood can use up the descriptors for a moment.
			continue
		}
		answer := noLeaks
		if err := check(); err != nil {
			answer = err.Error()
		}
		_, _ = io.WriteString(conn, answer)
		_ = conn.Close()
	}
}
