package replication

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/oplog"
)

// followed starts a node that is active, and whose replies wait for a peer in sync.
func followed(t *testing.T, h *host) *puppet {
	t.Helper()
	h.options.Sync, h.options.FailureTimeout = true, time.Hour
	other := withPeer(t, h)
	other.follows(t, h.node)
	return other
}

// follows has the peer be in sync, and know nothing that is decided from now on.
func (p *puppet) follows(t *testing.T, n *Node) {
	t.Helper()
	p.says(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: n.Status().Generation}))
	p.acknowledges(t, n)
}

// acknowledges says that the peer has all that was decided.
func (p *puppet) acknowledges(t *testing.T, n *Node) {
	t.Helper()
	generation, last := n.log.End()
	p.says(t, oplog.AppendAck(nil, oplog.AckFrame{Generation: generation, Index: last, Complete: true}))
}

// heldBack waits until a connection waits for the peer, and returns it.
func heldBack(t *testing.T, n *Node) (c *Conn) {
	t.Helper()
	eventually(t, "a reply is held back", func() bool {
		n.hold.mu.Lock()
		defer n.hold.mu.Unlock()
		if len(n.hold.waiting) > 0 {
			c = n.hold.waiting[0].conn
		}
		return c != nil
	})
	return c
}

// The numbers of the log begin anew with each reign. A reply that could not leave while
// one reign ended, because its client did not read, must not wait until the next log has
// got as far as the last one.
func TestAReplyHeldBackInOneReignDoesNotWaitForTheLogOfTheNext(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := followed(t, h)
	p := h.phone()
	p.say("A 30 0 k")
	conn := heldBack(t, h.node)
	conn.out.writing <- struct{}{}

	env := h.env()
	env.Cluster = clusterOf(there, here)
	before := h.node.Status().Generation
	h.node.Reconfigure(env)
	if h.node.Status().Generation == before {
		t.Fatal("a new place does not begin a new generation")
	}
	other.follows(t, h.node)
	<-conn.out.writing
	tokenOf(t, p.hear())
}

// A client may say all that it has to say, and end its side, as `printf … | nc` does.
func TestRepliesHeldBackReachAClientThatHasFinished(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := followed(t, h)
	client, server := newPipe()
	h.serve(server)
	p := newPhone(t, client)
	p.say("A 30 0 k")
	conn := heldBack(t, h.node)
	if err := client.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the handler noticed the end", conn.gone.Load)
	other.acknowledges(t, h.node)
	tokenOf(t, p.hear())
}

// It is not the client's fault that its replies are not read.
func TestAClientIsNotCutOffForRepliesHeldBack(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.MaxOutbox = LeastMaxOutbox
	followed(t, h)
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
		t.Error("a client that waits for a standby is cut off")
	}
}

// A node that ends closes its links. That must not pass for the loss of its standbys.
func TestNoReplyHeldBackLeavesOnceTheNodeHasEnded(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := followed(t, h)
	h.phone().say("A 30 0 k")
	heldBack(t, h.node)
	h.kill()
	other.events.Down(other, nil)
	if !h.node.hold.holds() {
		t.Error("a grant is answered that only this node knows")
	}
}

// The links are made anew then. A handoff over the old ones would fail.
func TestNoStandbyIsInSyncAfterAReloadChangedTheReplication(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	followed(t, h)
	h.options.Sync = false
	env := h.env()
	env.Cluster = clusterOf(here, there)
	h.node.Reconfigure(env)
	if synced := h.node.Status().Synced; len(synced) != 0 {
		t.Errorf("%v are still in sync", synced)
	}
}

// A client that asks for much while replies wait for a standby is not read for a while, but not
// cut: it is not to blame.
func TestRepliesHeldBackSlowTheirClientDown(t *testing.T) {
	t.Parallel()
	const queries = 1 << 14
	h := newHost(t)
	h.options.MaxOutbox = LeastMaxOutbox
	other := followed(t, h)
	sock := dialTCP(t, h.listen())
	p := newPhone(t, sock)
	p.say("A 300 0 k")
	conn := heldBack(t, h.node)
	go func() { _, _ = io.WriteString(sock, strings.Repeat("Q k\n", queries)) }()
	eventually(t, "much is held back", func() bool { return conn.lacksRoom() })
	// While another client is served, what the first one sent could be read, too.
	neighbour := newPhone(t, dialTCP(t, h.listen()))
	for range 100 {
		neighbour.say("P")
		neighbour.hear()
	}
	other.acknowledges(t, h.node)
	tokenOf(t, p.hear())
	for i := range queries {
		if got := p.hear(); !strings.HasPrefix(got, "Q ") {
			t.Fatalf("answer %d is %q", i+1, got)
		}
	}
}
