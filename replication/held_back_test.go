package replication

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/oplog"
)

// withSyncStandby starts an active node whose replies wait for the returned standby.
func withSyncStandby(t *testing.T, h *host) *fakePeer {
	t.Helper()
	h.options.Sync, h.options.FailureTimeout = true, time.Hour
	other := withPeer(t, h)
	other.catchUp(t, h.node)
	return other
}

// catchUp makes the peer a standby in sync. It does not acknowledge later entries.
func (p *fakePeer) catchUp(t *testing.T, n *Node) {
	t.Helper()
	p.send(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: n.Status().Generation}))
	p.acknowledge(t, n)
}

// acknowledge acknowledges the node's whole log.
func (p *fakePeer) acknowledge(t *testing.T, n *Node) {
	t.Helper()
	generation, last := n.log.End()
	p.send(t, oplog.AppendAck(nil, oplog.AckFrame{Generation: generation, Index: last, Complete: true}))
}

// awaitDelayedReply waits until a reply waits for an acknowledgement.
func awaitDelayedReply(t *testing.T, n *Node) (c *Conn) {
	t.Helper()
	eventually(t, "a reply is delayed", func() bool {
		n.hold.mu.Lock()
		defer n.hold.mu.Unlock()
		if len(n.hold.waiting) > 0 {
			c = n.hold.waiting[0].conn
		}
		return c != nil
	})
	return c
}

// Indexes restart with each log. A reply that was still unsent when its log ended must not wait
// until the next log reaches the same index.
func TestDelayedReplyDoesNotWaitForNextLog(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := withSyncStandby(t, h)
	p := h.connect()
	p.send("A 30 0 k")
	conn := awaitDelayedReply(t, h.node)
	conn.out.writing <- struct{}{}

	env := h.env()
	env.Cluster = clusterOf(peerAddr, selfAddr)
	before := h.node.Status().Generation
	h.node.Reconfigure(env)
	if h.node.Status().Generation == before {
		t.Fatal("the generation did not change with the node's place in the peers list")
	}
	other.catchUp(t, h.node)
	<-conn.out.writing
	tokenOf(t, p.receive())
}

// A client may send its requests and half-close at once, as `printf … | nc` does.
func TestDelayedRepliesSurviveHalfClose(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := withSyncStandby(t, h)
	client, server := newPipe()
	h.serve(server)
	p := newCaller(t, client)
	p.send("A 30 0 k")
	conn := awaitDelayedReply(t, h.node)
	if err := client.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the handler noticed the end", conn.gone.Load)
	other.acknowledge(t, h.node)
	tokenOf(t, p.receive())
}

func TestDelayedRepliesDoNotDisconnectClient(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.MaxOutbox = LeastMaxOutbox
	withSyncStandby(t, h)
	_, server := newPipe()
	conn, err := h.node.Open(server)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.End()
	defer conn.abort()
	conn.Feed([]byte("A 30 0 k\n"))
	most := []byte(strings.Repeat("Q k\n", wire.MaxLine/len("Q k\n")-1))
	for !conn.lacksRoom() && conn.Feed(most) {
	}
	if conn.aborted.Load() {
		t.Error("the client was disconnected while its replies waited for a standby")
	}
}

// A stopping node closes its links. It must not mistake that for the loss of its standbys.
func TestDelayedRepliesAreNotSentAfterKill(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := withSyncStandby(t, h)
	h.connect().send("A 30 0 k")
	awaitDelayedReply(t, h.node)
	h.kill()
	other.events.Down(other, nil)
	if !h.node.hold.holds() {
		t.Error("a grant that no standby has was cleared for sending")
	}
}

// The reload replaces the links, so a handoff over the old ones would fail.
func TestChangingReplicationModeResetsStandbys(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	withSyncStandby(t, h)
	h.options.Sync = false
	env := h.env()
	env.Cluster = clusterOf(selfAddr, peerAddr)
	h.node.Reconfigure(env)
	if synced := h.node.Status().Synced; len(synced) != 0 {
		t.Errorf("got %v in sync, want none", synced)
	}
}

// The node stops reading from a client with too many delayed replies, but does not disconnect it.
func TestDelayedRepliesApplyBackpressure(t *testing.T) {
	t.Parallel()
	const queries = 1 << 14
	h := newHost(t)
	h.options.MaxOutbox = LeastMaxOutbox
	other := withSyncStandby(t, h)
	sock := dialTCP(t, h.listen())
	p := newCaller(t, sock)
	p.send("A 300 0 k")
	conn := awaitDelayedReply(t, h.node)
	go func() { _, _ = io.WriteString(sock, strings.Repeat("Q k\n", queries)) }()
	eventually(t, "the outbox is full of delayed replies", func() bool { return conn.lacksRoom() })
	// Serving another client gives the event loop a chance to read from the first one.
	neighbour := newCaller(t, dialTCP(t, h.listen()))
	for range 100 {
		neighbour.send("P")
		neighbour.receive()
	}
	other.acknowledge(t, h.node)
	tokenOf(t, p.receive())
	for i := range queries {
		if got := p.receive(); !strings.HasPrefix(got, "Q ") {
			t.Fatalf("reply %d: got %q, want Q", i+1, got)
		}
	}
}
