package processtest

import (
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// cuttableListener closes its connections together with itself.
type cuttableListener struct {
	net.Listener
	conns []net.Conn
}

func (l *cuttableListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.conns = append(l.conns, conn)
		return conn, nil
	}

	for _, conn := range l.conns {
		_ = conn.Close()
	}
	return nil, err
}

// openRoute makes the server reachable at addr too, until cut is called.
func (s *shell) openRoute(addr string) (cut func()) {
	s.t.Helper()
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.forward(&cuttableListener{Listener: listener})
	return func() { _ = listener.Close() }
}

func (s *shell) awaitLog(part string) {
	s.t.Helper()
	poll.Until(s.t, "the log has "+part, func() bool { return strings.Contains(s.read("log"), part) })
}

func TestProcessCutOffCommandEndsBeforeItsSuccessorStarts(t *testing.T) {
	s := newShell(t)
	s.serve()
	route := ports.Free(t)
	cut := s.openRoute(route)
	holder := s.startRun("k", []string{"--addr", route, "--lease", "6s", "--grace", "1h"}, countTERMs)

	cut()
	s.want(0, "run", "k", "--", "sh", "-c", `! kill -0 $(cat pid)`)
	s.wantExit(holder, cli.ExitNotHeld)
	s.wantKilledAfterOneTERM()
}

func TestProcessCutOffStepStopsAndSaysThatTheLockMayBeHeld(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	token := s.reserve("1h")
	route := ports.Free(t)
	cut := s.openRoute(route)
	step := s.startRun("k", []string{"--addr", route, "--token", token, "--lease", "6s"}, "echo begun; exec sleep 1000")

	cut()
	s.wantExit(step, cli.ExitNotHeld)
	wantParts(t, s.read("out-k"), "no lock server available", "may still be held", "--lease above 6s")
	if s.printed("k", "ran out") || s.isFree("k") {
		t.Errorf("the reservation has ended, or the step says so: %s", s.read("out-k"))
	}
}

func TestProcessStatedWaitCoversLateServer(t *testing.T) {
	s := newShell(t)
	run := s.start("run k --wait 30m -- true")
	s.awaitLog(`waiting for "k"; no lock server available`)
	s.serve()
	s.wantExit(run, 0)
}

func TestProcessCutOffStepEndsBeforeItsSuccessorStarts(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	token := s.reserve("1h")
	route := ports.Free(t)
	cut := s.openRoute(route)
	step := s.startRun("k", []string{"--addr", route, "--token", token, "--lease", "6s", "--grace", "1h"}, countTERMs)

	cut()
	s.want(0, "keep", "k", token, "--lease", "6s") // The reservation now ends just after the step's lease.
	s.want(0, "run", "k", "--", "sh", "-c", `! kill -0 $(cat pid)`)
	s.wantExit(step, cli.ExitNotHeld)
	s.wantKilledAfterOneTERM()
}

func TestProcessStatedWaitEndsWithoutServer(t *testing.T) {
	newShell(t).match(cli.ExitUnavailable, "acquire k --wait 5100ms --quiet --conflict-exit-code 0", ".*no lock server available.*")
}

func TestProcessWaitCoversLossOfEarlierKey(t *testing.T) {
	t.Parallel()
	for name, wait := range map[string]string{"stated": "--wait 30m", "forever": ""} {
		t.Run(name, func(t *testing.T) {
			s := newShell(t)
			s.serve()
			token, _ := s.want(0, "acquire", "b", "--lease", "1h")
			route := ports.Free(t)
			cut := s.openRoute(route)
			run := s.start("run a --and b --lease 6s " + wait + " -v --addr " + route + " -- true")
			s.awaitLog("lock acquired")

			cut()
			s.awaitLog("lock lost")
			s.openRoute(route)
			s.want(0, "release", "b", strings.TrimSpace(token))
			s.wantExit(run, 0)
		})
	}
}

func TestProcessReleasesOutlastOutage(t *testing.T) {
	effort.SkipUnlessFull(t, "waits for 10 seconds")
	s := newShell(t)
	s.serve()
	token, _ := s.want(0, "acquire", "other", "--lease", "1h")
	route := ports.Free(t)
	cut := s.openRoute(route)
	run := s.startRun("k", []string{"--addr", route, "--lease", "1h"}, "echo begun; exec sleep 60")

	cut()
	poll.Until(t, "the route is cut", func() bool {
		_, _, code := s.lock("ping", "--addr", route)
		return code != 0
	})
	_ = run.Process.Signal(syscall.SIGUSR1)
	release := s.start("release other " + token + " --unavailable-after 1h --addr " + route)
	s.want(cli.ExitUnavailable, "query", "k", "--addr", route, "--unavailable-after", "10s") // Longer than a release and a close.

	s.openRoute(route)
	s.wantExit(run, cli.ExitSignal+int(syscall.SIGUSR1))
	s.wantExit(release, 0)
	s.match(0, "query k other", "k free\nother free")
}
