package session

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// deliver queues a reply for the entry at index.
func deliver(c *Conn, requester shards.Receiver, index uint64) {
	c.Deliver(&lockcore.Effect{Kind: lockcore.TimedOut, Key: []byte("k")}, requester, index)
}

// expectReplies acknowledges an index and checks how many replies were written in total.
func (h *harness) expectReplies(socket *nodetest.ScriptedConn, c *Conn, acked uint64, want int) {
	h.t.Helper()
	h.State.Gate.Advance(acked)
	_ = c.out.Flush()
	c.out.BetweenWrites(func() {
		if got := bytes.Count(socket.Output, []byte("\n")); got != want {
			h.t.Errorf("got %d replies with index %d acknowledged, want %d", got, acked, want)
		}
	})
}

// The replies of a batch wait for its last entry, even if other replies are interleaved.
func TestBatchRepliesAreDelayedTogether(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	socket, c := h.open()
	h.State.Gate.Advance(5)
	deliver(c, c, 6)
	deliver(c, nil, 7)
	deliver(c, c, 8)
	h.expectReplies(socket, c, 6, 0)
	c.endBatch()
	h.expectReplies(socket, c, 6, 0)
	h.expectReplies(socket, c, 7, 0)
	deliver(c, c, 9)
	c.endBatch()
	h.expectReplies(socket, c, 8, 3)
	h.expectReplies(socket, c, 9, 4)
}

// The only standby may be replaced by another one during a batch.
func TestBatchStaysDelayedWhileStandbysChange(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	socket, c := h.open()
	h.State.Gate.Advance(5)
	for _, index := range []uint64{6, 7} {
		deliver(c, c, index)
		h.expectReplies(socket, c, service.GateOpen, 0)
		h.State.Gate.Advance(6)
	}
	c.endBatch()
	h.expectReplies(socket, c, 6, 0)
	h.expectReplies(socket, c, 7, 2)
}

func TestDelayedRepliesDoNotDisconnectClient(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.configure(func(o *config.Options) { o.MaxOutbox = config.LeastMaxOutbox })
	h.State.Gate.Advance(0)
	socket, conn := h.open()
	socket.Input = []byte("A 30 0 k\n")
	for !conn.backlogged() && conn.Step() {
		socket.Input = bytes.Repeat([]byte("Q k\n"), wire.MaxLine/len("Q k\n")-1)
	}
	if conn.aborted.Load() {
		t.Error("the client was disconnected while its replies waited for a standby")
	}
}

// The node stops reading from a client with too many delayed replies, but does not disconnect it.
func TestDelayedRepliesApplyBackpressure(t *testing.T) {
	t.Parallel()
	const queries = 1 << 14
	h := newHarness(t)
	h.configure(func(o *config.Options) { o.MaxOutbox = config.LeastMaxOutbox })
	h.State.Gate.Advance(0)
	c, conn := h.serve(nodetest.TCPPair(t))
	c.Send("A 300 0 k")
	poll.Until(t, "the grant is delayed", func() bool { return conn.out.DelayedBytes() > 0 })
	go func() { _, _ = io.WriteString(c.Conn, strings.Repeat("Q k\n", queries)) }()
	poll.Until(t, "the outbox is full of delayed replies", conn.backlogged)
	// Serving another client gives the event loop a chance to read from the first one.
	neighbour, _ := h.serve(nodetest.TCPPair(t))
	for range 100 {
		neighbour.Send("P")
		neighbour.Receive()
	}
	h.State.Gate.Advance(1)
	nodetest.TokenOf(t, c.Receive())
	for i := range queries {
		if got := c.Receive(); !strings.HasPrefix(got, "Q ") {
			t.Fatalf("reply %d: got %q, want Q", i+1, got)
		}
	}
}

func TestGrantOfAPoolWaitsForTheStandbys(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	socket, c := h.open()
	h.State.Gate.Advance(0)
	socket.Input = []byte("H client-0123456789 1\nL 1 a\nL 1 b\nA#1+take=2 30 0 -\n")
	c.Step()

	h.expectReplies(socket, c, 0, 1)
	h.expectReplies(socket, c, service.GateOpen, 2)
}
