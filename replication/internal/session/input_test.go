package session_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// maxReplyRatio repeats the unexported constant of package session.
const maxReplyRatio = 16

// conversation contains many kinds of requests and a malformed line.
const conversation = "H anna............ 1\r\nA#1 30 0 orders/42\nQ orders/42\nA 0.5 try  two words \n" +
	"C#2 1 orders/42\nX 9\nP#18446744073709551615\r\nA 0 0 refused\nR 5 free\nnonsense\nA 30 0 never\n"

// replies writes the pieces to a new node one by one and returns its replies. Virtual time makes
// the tokens reproducible.
func replies(t *testing.T, pieces ...string) (lines []string) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.ConnectAsync()
		for _, piece := range pieces {
			c.Write(piece)
			synctest.Wait()
		}
		lines = c.Take()
		h.Check()
		if !c.IsDisconnected() {
			t.Error("the connection is still open after a malformed line")
		}
	})
	return lines
}

func TestSplitInputGetsSameReplies(t *testing.T) {
	t.Parallel()
	whole := replies(t, conversation)
	if len(whole) != 10 || !strings.HasPrefix(whole[9], "E malformed ") {
		t.Fatalf("got %q, want 10 replies ending in E malformed", whole)
	}
	want := strings.Join(whole, "\n")
	for i := 1; i < len(conversation); i++ {
		if got := strings.Join(replies(t, conversation[:i], conversation[i:]), "\n"); got != want {
			t.Fatalf("split at byte %d:\n%s\nwant:\n%s", i, got, want)
		}
	}
}

func TestBytewiseInputGetsSameReplies(t *testing.T) {
	t.Parallel()
	want := strings.Join(replies(t, conversation), "\n")
	if got := strings.Join(replies(t, strings.Split(conversation, "")...), "\n"); got != want {
		t.Fatalf("got:\n%s\nwant:\n%s", got, want)
	}
}

// Guards against the bug in https://github.com/mholt/caddy-l4/issues/274
func TestServeClearsEarlierDeadline(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		client, server := nodetest.Pipe()
		_ = server.SetDeadline(time.Now().Add(3 * time.Second))
		h.Serve(server)
		c := h.NewAsyncCaller(client)
		time.Sleep(time.Hour)
		c.Send("P")
		if line, _ := c.Next(); line != "P" {
			t.Errorf("after an hour: got %q, want P", line)
		}
	})
}

func TestLineLimitAppliesToLargeReads(t *testing.T) {
	t.Parallel()
	for length, want := range map[int]string{
		wire.MaxLine:     "E malformed key too long",
		wire.MaxLine + 1: "E malformed " + string(wire.ErrLineTooLong),
	} {
		c := hosttest.StartedHost(t).Connect()
		// The pings grow the inbox, so that the line arrives in one read.
		pings := strings.Repeat("P\n", 2*wire.MaxLine)
		line := "Q " + strings.Repeat("k", length-len("Q \n"))
		// The node may stop reading at the malformed line.
		go func() { _, _ = c.Conn.Write([]byte(pings + line + "\n")) }()
		for range 2 * wire.MaxLine {
			if got := c.Receive(); got != "P" {
				t.Fatalf("got %q, want P", got)
			}
		}
		if got := c.Receive(); got != want {
			t.Errorf("line of %d bytes: got %.50q, want %q", length, got, want)
		}
	}
}

// The outbox must hold the replies to all requests of one read.
func TestReadingClientNeverOverflowsOutbox(t *testing.T) {
	t.Parallel()
	for _, most := range []int{replication.LeastMaxOutbox, maxReplyRatio * hosttest.LargeInbox} {
		h := hosttest.NewHost(t)
		h.Options.MaxOutbox = most
		h.Start()
		c := nodetest.NewCaller(t, nodetest.DialTCP(t, h.Listen()))
		const requests = 1 << 15
		go c.Send(strings.Repeat("Q k\n", requests-1) + "Q k")
		for i := range requests {
			if got := c.Receive(); !strings.HasPrefix(got, "Q ") {
				t.Fatalf("max_outbox %d, reply %d: got %q, want Q", most, i, got)
			}
		}
	}
}

// forEachReader runs test with a socket read by an event loop and one read by a goroutine, each
// with and without TLS. raw is the client's TCP socket.
func forEachReader(t *testing.T, test func(t *testing.T, h *hosttest.Host, client hosttest.HalfCloser, raw *net.TCPConn)) {
	secure := newTLS()
	for name, hidden := range map[string]bool{"an event loop": false, "a goroutine": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := hosttest.StartedHost(t)
			raw, sock := narrowPair(t)
			if hidden {
				h.Serve(struct{ hosttest.HalfCloser }{sock})
			} else {
				h.Serve(sock)
			}
			test(t, h, raw, raw)
		})
		t.Run(name+", with TLS", func(t *testing.T) {
			t.Parallel()
			h := hosttest.StartedHost(t)
			raw, sock := narrowPair(t)
			below := net.Conn(sock)
			if hidden {
				below = struct{ net.Conn }{sock}
			}
			secured, above := secure(t, raw, below)
			h.Serve(above)
			test(t, h, secured, raw)
		})
	}
}

func TestHalfCloseTerminatesLastLine(t *testing.T) {
	t.Parallel()
	forEachReader(t, func(t *testing.T, h *hosttest.Host, client hosttest.HalfCloser, _ *net.TCPConn) {
		c := nodetest.NewCaller(t, client)
		release := "R " + c.Acquire("30", "k") + " k"
		c.Expect("P", "P") // An event loop takes over after the first request.
		if _, err := io.WriteString(client, release); err != nil {
			t.Fatal(err)
		}
		_ = client.CloseWrite()
		if got, err := io.ReadAll(c.Reader); string(got) != release+"\n" || err != nil {
			t.Errorf("got %q, %v; want the release confirmed", got, err)
		}
		if !h.IsEmpty() {
			t.Error("the lock is still held")
		}
	})
}

// A line that looks complete may have been truncated.
func TestBrokenConnectionDropsUnterminatedLine(t *testing.T) {
	t.Parallel()
	forEachReader(t, func(t *testing.T, h *hosttest.Host, client hosttest.HalfCloser, raw *net.TCPConn) {
		c := nodetest.NewCaller(t, client)
		token := c.Acquire("30", "k")
		c.Expect("P", "P")
		if _, err := io.WriteString(client, "R "+token+" k"); err != nil {
			t.Fatal(err)
		}
		if client == hosttest.HalfCloser(raw) {
			_ = raw.SetLinger(0)
			_ = raw.Close() // a reset
		} else {
			_ = raw.CloseWrite() // without a TLS close_notify
		}
		h.Served.Wait()
		h.ExpectHeld(1)
	})
}

func TestFirstOfSeveralRequestErrorsIsReported(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.MaxKeyBytes = 8
	h.Start()
	h.Connect().Expect("A 99999999 x k", "E A bad-lease k")
	h.Connect().Expect("A 0 0 a-long-key", "E A bad-key a-long-key")
	h.Connect().Expect("A 0 x k", "E A bad-lease k")
}
