package session_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/caddylock/caddylock/internal/neterr"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestHalfClosedConnectionGetsAllReplies(t *testing.T) {
	t.Parallel()
	withAndWithoutTLS(t, func(t *testing.T, connect func(h *hosttest.Host) hosttest.HalfCloser) {
		sock := connect(hosttest.StartedHost(t))
		if _, err := io.WriteString(sock, "A 30 0 k\nA 30 try k\nP\n"); err != nil {
			t.Fatal(err)
		}
		_ = sock.CloseWrite()
		got, err := io.ReadAll(sock)
		if lines := strings.Split(string(got), "\n"); err != nil || len(lines) != 4 || lines[1] != "T k" || lines[2] != "P" {
			t.Errorf("got %q, %v; want A, T and P", got, err)
		}
	})
}

func TestLateReaderGetsAllReplies(t *testing.T) {
	t.Parallel()
	withAndWithoutTLS(t, func(t *testing.T, connect func(h *hosttest.Host) hosttest.HalfCloser) {
		h := hosttest.StartedHost(t)
		for requests := 125; requests <= 4000; requests *= 2 {
			sock := connect(h)
			if _, err := io.WriteString(sock, strings.Repeat("Q "+strings.Repeat("k", 200)+"\n", requests)); err != nil {
				t.Fatal(err)
			}
			_ = sock.CloseWrite()
			got, err := io.ReadAll(sock)
			if answers := bytes.Count(got, []byte("\n")); answers != requests || err != nil {
				t.Errorf("sent %d requests, got %d replies, error %v", requests, answers, err)
			}
		}
	})
}

// One TLS record can hold more requests than the outbox can hold replies.
func TestOneLargeReadDoesNotOverflowOutbox(t *testing.T) {
	t.Parallel()
	withAndWithoutTLS(t, func(t *testing.T, connect func(h *hosttest.Host) hosttest.HalfCloser) {
		h := hosttest.NewHost(t)
		h.Options.MaxOutbox = replication.LeastMaxOutbox
		h.Start()
		nodetest.NewCaller(t, connect(h)).Acquire("300", "k") // makes the replies long
		c := nodetest.NewCaller(t, connect(h))
		const requests = 1 << 15
		go c.Send(strings.Repeat("Q k\n", requests-1) + "Q k")
		for i := range requests {
			if got := c.Receive(); !strings.HasPrefix(got, "Q ") {
				t.Fatalf("reply %d: got %q, want Q", i, got)
			}
		}
	})
}

// lingerTime repeats the unexported constant of package session.
const lingerTime = 500 * time.Millisecond

// Closing a socket with unread bytes resets it, and a reset discards the client's unread replies.
func TestFinalReplyReachesClientThatStillSends(t *testing.T) {
	t.Parallel()
	withAndWithoutTLS(t, func(t *testing.T, connect func(h *hosttest.Host) hosttest.HalfCloser) {
		h := hosttest.StartedHost(t)
		for range 20 {
			sock := connect(h)
			began := time.Now()
			_, writeErr := sock.Write(append([]byte("P\nnonsense\n"), bytes.Repeat([]byte("A 30 0 k\n"), 1<<15)...))
			got, readErr := io.ReadAll(sock)
			err := errors.Join(writeErr, readErr)
			if err != nil && time.Since(began) > lingerTime {
				continue // The node rightly resets a client that is this slow.
			}
			if !bytes.HasPrefix(got, []byte("P\nE malformed ")) || err != nil {
				t.Fatalf("got %q, %v; want P and E malformed", got, err)
			}
		}
		if !h.IsEmpty() {
			t.Error("a request after the malformed line was processed")
		}
	})
}

func TestClientThatNeverReadsDoesNotSlowOthers(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	other := nodetest.NewCaller(t, nodetest.DialTCP(t, h.Listen()))
	flooding, sock := narrowPair(t)
	h.Serve(sock)
	_ = flooding.SetDeadline(time.Time{})
	counted := &countedConn{Conn: flooding}
	floodErr := make(chan error, 1)
	go func() { floodErr <- flood(counted) }()

	// The node stops reading from a client whose replies pile up.
	pings, before := 0, uint64(0)
	poll.Until(t, "20 pings are answered while the flood is stuck", func() bool {
		other.Expect("P", "P")
		pings++
		if sent := counted.writes.Load(); sent == 0 || sent != before {
			pings, before = 0, sent
		}
		return pings == 20
	})
	if len(floodErr) > 0 {
		t.Errorf("the flood ended with %v, want it to be stuck", <-floodErr)
	}
}

// countedConn counts the writes that have begun.
type countedConn struct {
	net.Conn
	writes atomic.Uint64
}

func (c *countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func TestClientThatNeverReadsIsDisconnected(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.ClientTimeout = time.Second
	h.Start()
	if err := flood(nodetest.DialTCP(t, h.Listen())); !neterr.IsReset(err) && !errors.Is(err, syscall.EPIPE) {
		t.Errorf("the flood ended with %v, want a reset", err)
	}
}

// The handler of the releasing connection writes the resulting grant. A waiter that does not read
// must not block that handler, and must still get its grants in order.
func TestGrantsQueueForSlowReader(t *testing.T) {
	t.Parallel()
	withAndWithoutTLS(t, func(t *testing.T, connect func(h *hosttest.Host) hosttest.HalfCloser) {
		const keys = 1000
		key := func(i int) string { return fmt.Sprintf("%0*d", replication.DefaultOptions().MaxKeyBytes, i) }
		h := hosttest.NewHost(t)
		h.Options.MaxOutbox = 2 * keys * wire.MaxLine
		h.Start()
		waiter, holder := nodetest.NewCaller(t, connect(h)), nodetest.NewCaller(t, connect(h))
		tokens := make([]string, keys)
		for i := range keys {
			tokens[i] = holder.Acquire("300", key(i))
			waiter.Send("A 300 300 " + key(i))
		}
		h.AwaitWaiters(keys)
		for i := range keys {
			release := "R " + tokens[i] + " " + key(i)
			holder.Expect(release, release)
		}
		for i := range keys {
			if got := waiter.Receive(); !strings.HasPrefix(got, "A ") || !strings.HasSuffix(got, " "+key(i)) {
				t.Fatalf("reply %d: got %.60q, want the grant of that key", i, got)
			}
		}
	})
}

// flood sends requests until a write fails.
func flood(sock net.Conn) error {
	requests := bytes.Repeat([]byte("Q "+strings.Repeat("k", 1000)+"\n"), 64)
	for {
		if _, err := sock.Write(requests); err != nil {
			return err
		}
	}
}

func TestResetConnectionLeavesNoWaiter(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	addr := h.Listen()
	holder, waiter := nodetest.NewCaller(t, nodetest.DialTCP(t, addr)), nodetest.DialTCP(t, addr)
	holder.Acquire("30", "k")
	if _, err := io.WriteString(waiter, "A 30 0 k\n"); err != nil {
		t.Fatal(err)
	}
	h.AwaitWaiters(1)
	_ = waiter.SetLinger(0)
	_ = waiter.Close()
	h.AwaitWaiters(0)
	h.Check()
}

// prefetchedConn is a connection whose first bytes were already read, as by a layer4 matcher.
type prefetchedConn struct {
	*net.TCPConn
	read []byte
}

func (a *prefetchedConn) Buffered() int { return len(a.read) }

func (a *prefetchedConn) Read(p []byte) (int, error) {
	if len(a.read) == 0 {
		return a.TCPConn.Read(p)
	}
	n := copy(p, a.read)
	a.read = a.read[n:]
	return n, nil
}

func TestPrefetchedBytesAreProcessedFirst(t *testing.T) {
	t.Parallel()
	const before, after = 5000, 100
	h := hosttest.StartedHost(t)
	client, server := nodetest.TCPPair(t)
	var requests [before + after]string
	for i := range requests {
		requests[i] = fmt.Sprintf("P#%d\n", i+1)
	}
	want := strings.Join(requests[:], "")
	if _, err := io.WriteString(client, strings.Join(requests[before:], "")); err != nil {
		t.Fatal(err)
	}
	h.Serve(&prefetchedConn{server, []byte(strings.Join(requests[:before], ""))})
	got := make([]byte, len(want))
	if _, err := io.ReadFull(client, got); err != nil || string(got) != want {
		t.Errorf("got %.100q, %v; want the replies in order", got, err)
	}
}

// An event loop takes a duplicate of the descriptor, and closes the connection that it was given.
func TestNoEventLoopKeepsConnectionsOnTheirGoroutines(t *testing.T) {
	t.Parallel()
	hasLoops := runtime.GOOS == "linux" && runtime.GOMAXPROCS(0) > 1
	h := hosttest.StartedHost(t)
	for _, off := range []bool{true, false} {
		h.Options.NoEventLoop = off
		h.Reload()
		client, server := nodetest.TCPPair(t)
		h.Serve(server)
		caller := nodetest.NewCaller(t, client)
		for range 2 {
			caller.Expect("P", "P")
		}
		if moved := errors.Is(server.SetNoDelay(true), net.ErrClosed); moved != (hasLoops && !off) {
			t.Errorf("with NoEventLoop %v: the connection moved to a loop: %v", off, moved)
		}
	}
}

// unreadLog blocks writes until freed is closed, like a terminal after Ctrl+S.
type unreadLog struct{ reached, freed chan struct{} }

func (l *unreadLog) Write(p []byte) (int, error) {
	select {
	case l.reached <- struct{}{}:
	default:
	}
	<-l.freed
	return len(p), nil
}

func (*unreadLog) Sync() error { return nil }

func TestBlockedLogDoesNotBlockOtherClients(t *testing.T) {
	t.Parallel()
	log := &unreadLog{make(chan struct{}, 1), make(chan struct{})}
	h := hosttest.NewHost(t)
	h.Log = zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), log, zap.WarnLevel))
	h.Start()
	addr := h.Listen()
	other, bad := nodetest.NewCaller(t, nodetest.DialTCP(t, addr)), nodetest.NewCaller(t, nodetest.DialTCP(t, addr))
	for range 2 { // The event loop takes over after the first request.
		other.Expect("P", "P")
		bad.Expect("P", "P")
	}
	bad.Send("nonsense")
	<-log.reached
	other.Expect("P", "P")
	close(log.freed)
	if got := bad.Receive(); !strings.HasPrefix(got, "E malformed ") {
		t.Errorf("got %q, want E malformed", got)
	}
}
