package client_test

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// rawClient sends and expects literal protocol lines, to test the fake server itself.
type rawClient struct {
	t     *testing.T
	sock  net.Conn
	lines *bufio.Reader
}

func (fx *fixture) rawClient(addr string) *rawClient {
	fx.t.Helper()
	sock, err := fx.dial(fx.t.Context(), "tcp", addr)
	if err != nil {
		fx.t.Fatal(err)
	}
	_ = sock.SetReadDeadline(time.Now().Add(time.Hour))
	return &rawClient{fx.t, sock, bufio.NewReader(sock)}
}

func (s *rawClient) send(lines ...string) {
	_, _ = s.sock.Write([]byte(strings.Join(lines, "\n") + "\n"))
}

func (s *rawClient) expect(want ...string) {
	s.t.Helper()
	for _, line := range want {
		got, err := s.lines.ReadString('\n')
		if !strings.HasPrefix(got, line) {
			s.t.Fatalf("got %q, %v, want %q", got, err, line)
		}
	}
}

func TestFakeServerImplementsProtocol(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.history.allowForeignTokens = true
		one, two := fx.rawClient(nodeA), fx.rawClient(nodeA)
		one.send("H anna............ 1", "A#1 30 0 k", "A#2 30 0.5 k", "Q#3 k", "P")
		one.expect("H lock/1 active - ", "A#1 1152921504606846977 k", "Q#3 1152921504606846977 30 1 k", "P", "T#2 k")
		two.send("H anna............ 2", "A#4 30 0 k", "C#5 4 k", "A#6 30 0 k", "X 1")
		two.expect("H", "C#5 4 k", "X 1")
		if got, err := one.lines.ReadByte(); err != io.EOF {
			t.Errorf("read from the given-up connection: got %q, %v, want EOF", got, err)
		}
		two.send("K#7 1152921504606846977 0.25 k", "A#1 0.01 try k", "R#8 5 k")
		two.expect("K#7 1152921504606846977 k", "A#1 1152921504606846977 k", "E#8 R taken k", "A#6 1152921504606846978 k")
		two.send("R#9 1152921504606846978 k", "R#10 1152921504606846978 k")
		two.expect("R#9 1152921504606846978 k", "E#10 R not-held k")
		standby := fx.rawClient(nodeB)
		standby.send("H anna............ 3", "A#11 30 0 k")
		standby.expect("H lock/1 standby a.test:7301", "M#11 a.test:7301 A k")
		for _, s := range []*rawClient{one, two, standby} {
			_ = s.sock.Close()
		}
	})
}

func TestFakeServerKeepsDisconnectedWaiterForGrace(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.hold("k", time.Minute)
		one, two := fx.rawClient(nodeA), fx.rawClient(nodeA)
		one.send("H anna............ 1", "A#1 30 0 k")
		synctest.Wait()
		two.send("H berta........... 1", "A#1 30 0 k")
		synctest.Wait()
		_ = one.sock.Close()
		time.Sleep(4 * time.Second)
		back := fx.rawClient(nodeA)
		back.send("H anna............ 2", "X 1", "A#1 30 0 k")
		synctest.Wait()
		fx.free("k")
		back.expect("H", "X 1", "A#1")
		_ = two.sock.Close()
		time.Sleep(6 * time.Second)
		fx.checkWaiters("k", 0)
		_ = back.sock.Close()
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
			first.send("H anna............ 1", "A#1 30 0 k")
			synctest.Wait()
			_ = first.sock.Close()
			time.Sleep(time.Millisecond)
			fx.history.tb = violations
			s := fx.rawClient(nodeB)
			for _, line := range lines {
				if line == "" {
					time.Sleep(11 * time.Second)
					continue
				}
				s.send(line)
			}
			synctest.Wait()
			_ = s.sock.Close()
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
		one.send("H anna............ 1")
		two.send("H anna............ 2")
		synctest.Wait()
		fx.link(0).up.setDelay(time.Second)
		one.send("A#1 30 0 k")
		fx.activateSilently(nodeB)
		three.send("H anna............ 3", "X 1", "A#1 30 0 k")
		synctest.Wait()
		fx.link(1).up.setDelay(time.Second)
		two.send("C#2 1 k")
		_ = three.sock.Close()
		time.Sleep(2 * time.Second)
		_, _ = one.sock.Close(), two.sock.Close()
		fx.free("k")
	})
}

// recorder counts errors instead of failing.
type recorder struct {
	testing.TB
	errors int
}

func (r *recorder) Errorf(string, ...any) { r.errors++ }
