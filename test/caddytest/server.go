package caddytest

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/nodetest"
)

// Server is a process of "caddy run" that belongs to a test.
type Server struct {
	*Process
	home *Home
	tb   testing.TB
}

// Log returns the output of this process so far.
func (s *Server) Log() string {
	text, err := s.ReadLog()
	if err != nil {
		s.tb.Error(err)
	}
	return text
}

// AwaitReady waits until the lock server at addr, a TCP address or "unix/PATH", says that the key
// "probe" is free. It may listen earlier, because Caddy starts its apps in random order.
func (s *Server) AwaitReady(addr string) {
	s.tb.Helper()
	if err := s.Await(s.tb.Context(), Timeout, func() error { return checkReady(addr) }); err != nil {
		s.tb.Fatal(err)
	}
	if !s.Running() {
		s.tb.Fatal(s.exitError()) // Another process has answered.
	}
}

func checkReady(addr string) error {
	reply, err := nodetest.Ask(addr, time.Second, "Q probe")
	if err == nil && !strings.HasPrefix(reply, "Q 0 ") {
		return fmt.Errorf("got %q, want a free key", reply)
	}
	return err
}

// Signal sends a signal to the process, which must be running.
func (s *Server) Signal(sig syscall.Signal) {
	s.tb.Helper()
	if err := s.Cmd.Process.Signal(sig); err != nil {
		s.tb.Fatal(err)
	}
}

// exitsInTime reports whether the process exits within [Timeout].
func (s *Server) exitsInTime() bool {
	select {
	case <-s.exited:
		return true
	case <-time.After(Timeout):
		return false
	}
}

// Wait waits for the process to exit, and returns its exit code. That is -1 after a fatal signal.
func (s *Server) Wait() int {
	s.tb.Helper()
	if !s.exitsInTime() {
		s.tb.Fatalf("%s did not exit", s.home.Name)
	}
	return s.Cmd.ProcessState.ExitCode()
}

// AwaitExit waits for the process to exit, and checks that its exit code is 0.
func (s *Server) AwaitExit() {
	s.tb.Helper()
	if s.Wait() != 0 {
		s.tb.Errorf("%s exited with %s", s.home.Name, s.Cmd.ProcessState)
	}
}

// Stop sends SIGTERM and waits for a clean exit.
func (s *Server) Stop() {
	s.tb.Helper()
	s.Signal(syscall.SIGTERM)
	s.AwaitExit()
}

// Kill sends SIGKILL and waits for the process to exit.
func (s *Server) Kill() {
	s.tb.Helper()
	s.Signal(syscall.SIGKILL)
	s.Wait()
}
