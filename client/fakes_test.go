package client_test

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/test/nodetest"
)

// rawClient connects a client that sends literal protocol lines, to test the fake server itself.
func (fx *fixture) rawClient(addr string) *nodetest.Caller {
	fx.t.Helper()
	sock, err := fx.dial(fx.t.Context(), "tcp", addr)
	if err != nil {
		fx.t.Fatal(err)
	}
	return nodetest.NewCaller(fx.t, sock)
}

func TestFakeServerImplementsProtocol(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.history.allowForeignTokens = true
		one, two := fx.rawClient(nodeA), fx.rawClient(nodeA)
		one.Send("H anna............ 1", "A#1 30 0 k", "A#2 30 0.5 k", "Q#3 k", "P")
		one.ExpectLines("H lock/1 active - ", "A#1 1152921504606846977 k", "Q#3 1152921504606846977 30 1 k", "P", "T#2 k")
		two.Send("H anna............ 2", "A#4 30 0 k", "C#5 4 k", "A#6 30 0 k", "X 1")
		two.ExpectLines("H", "C#5 4 k", "X 1")
		if got, err := one.Reader.ReadByte(); err != io.EOF {
			t.Errorf("read from the given-up connection: got %q, %v, want EOF", got, err)
		}
		two.Send("K#7 1152921504606846977 0.25 k", "A#1 0.01 try k", "R#8 5 k")
		two.ExpectLines("K#7 1152921504606846977 k", "A#1 1152921504606846977 k", "E#8 R taken k", "A#6 1152921504606846978 k")
		two.Send("R#9 1152921504606846978 k", "R#10 1152921504606846978 k")
		two.ExpectLines("R#9 1152921504606846978 k", "E#10 R not-held k")
		standby := fx.rawClient(nodeB)
		standby.Send("H anna............ 3", "A#11 30 0 k")
		standby.ExpectLines("H lock/1 standby a.test:7301", "M#11 a.test:7301 A k")
		for _, s := range []*nodetest.Caller{one, two, standby} {
			s.HangUp()
		}
	})
}

func TestFakeServerKeepsDisconnectedWaiterForGrace(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.hold("k", time.Minute)
		one, two := fx.rawClient(nodeA), fx.rawClient(nodeA)
		one.Send("H anna............ 1", "A#1 30 0 k")
		synctest.Wait()
		two.Send("H berta........... 1", "A#1 30 0 k")
		synctest.Wait()
		one.HangUp()
		time.Sleep(4 * time.Second)
		back := fx.rawClient(nodeA)
		back.Send("H anna............ 2", "X 1", "A#1 30 0 k")
		synctest.Wait()
		fx.free("k")
		back.ExpectLines("H", "X 1", "A#1")
		two.HangUp()
		time.Sleep(6 * time.Second)
		fx.checkWaiters("k", 0)
		back.HangUp()
		fx.free("k")
	})
}

func TestFakeLinkInjectsFaults(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLink(nodeA, 0)
		l.up.faults = faults{resetAt: 4, delay: time.Second, maxRead: 2}
		start := time.Now()
		_, _ = l.client.Write([]byte("abcdef"))
		got, err := io.ReadAll(l.server)
		if string(got) != "abc" || !errors.Is(err, syscall.ECONNRESET) || time.Since(start) != time.Second {
			t.Errorf("got %q, %v after %s, want abc and a reset after 1s", got, err, time.Since(start))
		}
		hole := newFakeLink(nodeA, 1)
		hole.blackhole()
		_ = hole.client.SetReadDeadline(time.Now().Add(time.Second))
		_, writeErr := hole.client.Write([]byte("a"))
		_ = hole.server.Close()
		if _, err := hole.client.Read(got); !errors.Is(err, os.ErrDeadlineExceeded) || writeErr != nil {
			t.Errorf("black hole: got read error %v and write error %v, want a timeout and nil", err, writeErr)
		}
		_ = hole.client.Close()
		if _, err := hole.client.Read(got); !errors.Is(err, net.ErrClosed) {
			t.Errorf("read after Close: got %v, want net.ErrClosed", err)
		}
	})
}

func TestHistoryDetectsProtocolViolations(t *testing.T) {
	t.Parallel()
	for name, lines := range map[string][]string{
		"reused number":    {"H anna............ 1"},
		"reused tag":       {"H anna............ 2", "Q#1 k", "Q#1 k"},
		"foreign token":    {"H anna............ 3", "A#2 30 0 k", "R#3 5 k"},
		"resend without X": {"H anna............ 4", "A#1 30 0 k"},
		"cancel without X": {"H anna............ 6", "C#2 1 k"},
		"silence":          {"H anna............ 5", "", "P"},
		"malformed line":   {"hello"},
		"untagged acquire": {"A 1 0 k"},
	} {
		violations := &recorder{TB: t}
		simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
			fx.hold("k", time.Minute)
			first := fx.rawClient(nodeA)
			first.Send("H anna............ 1", "A#1 30 0 k")
			synctest.Wait()
			first.HangUp()
			time.Sleep(time.Millisecond)
			fx.history.tb = violations
			s := fx.rawClient(nodeB)
			for _, line := range lines {
				if line == "" {
					time.Sleep(11 * time.Second)
					continue
				}
				_ = s.TrySend(line) // The server may hang up after a violation.
			}
			synctest.Wait()
			s.HangUp()
			fx.allowLeftovers = true
		})
		if violations.errors == 0 {
			t.Errorf("%s: got no violation, want one", name)
		}
	}
}

// A server may read the requests of two connections out of order, even after one has closed.
func TestHistoryAllowsDelayedReads(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.hold("k", time.Minute)
		one, two, three := fx.rawClient(nodeA), fx.rawClient(nodeB), fx.rawClient(nodeB)
		one.Send("H anna............ 1")
		two.Send("H anna............ 2")
		synctest.Wait()
		fx.link(0).up.setDelay(time.Second)
		one.Send("A#1 30 0 k")
		fx.activateSilently(nodeB)
		three.Send("H anna............ 3", "X 1", "A#1 30 0 k")
		synctest.Wait()
		fx.link(1).up.setDelay(time.Second)
		two.Send("C#2 1 k")
		three.HangUp()
		time.Sleep(2 * time.Second)
		one.HangUp()
		two.HangUp()
		fx.free("k")
	})
}

// recorder counts errors instead of failing.
type recorder struct {
	testing.TB
	errors int
}

func (r *recorder) Errorf(string, ...any) { r.errors++ }
