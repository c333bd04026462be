package replication

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/role"
)

const selfAddr, peerAddr = "here:7301", "there:7301"

// fakePeer is a peer that the test controls. It also acts as the node's link to that peer.
type fakePeer struct {
	events LinkEvents
	// addr is the peer's address. It defaults to peerAddr.
	addr string
	// sends counts the node's requests to send entries without delay.
	sends atomic.Int32
}

func (p *fakePeer) Addr() string { return cmp.Or(p.addr, peerAddr) }
func (*fakePeer) Wake()          {}
func (*fakePeer) WakeSoon()      {}
func (p *fakePeer) Send()        { p.sends.Add(1) }
func (*fakePeer) Answer()        {}
func (*fakePeer) Close(error)    {}

func (p *fakePeer) send(t *testing.T, frame []byte) {
	t.Helper()
	if err := p.events.Frame(p, frame); err != nil {
		t.Fatal(err)
	}
}

// noLinks is a transport that makes no links by itself.
type noLinks struct{}

func (noLinks) Configure(peer.Config)         {}
func (noLinks) Accept(net.Conn, []byte) error { return nil }
func (noLinks) Close()                        {}

// startWithFakePeer starts a node on the given transport. The returned peer is not connected yet.
func startWithFakePeer(t *testing.T, h *host, links Transport, env Env) *fakePeer {
	t.Helper()
	other := &fakePeer{}
	world := realWorld()
	world.Links = func(events LinkEvents) Transport {
		other.events = events
		return links
	}
	h.replaceNode(world)
	if err := h.node.Start(context.Background(), env); err != nil {
		t.Fatal(err)
	}
	return other
}

// withPeer starts an active node and connects a peer to it.
func withPeer(t *testing.T, h *host) *fakePeer {
	t.Helper()
	env := h.env()
	env.Options.Heartbeat = ShortestHeartbeat
	env.Cluster = clusterOf(selfAddr, peerAddr)
	other := startWithFakePeer(t, h, noLinks{}, env)
	other.events.DialFailed(peerAddr, peer.Refused, syscall.ECONNREFUSED)
	for end := time.Now().Add(testTimeout); !h.node.Serving(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the node is never active")
		}
	}
	other.events.Up(other)
	return other
}

// startStandby starts a node that follows the returned peer.
func startStandby(t *testing.T, h *host, links Transport) *fakePeer {
	t.Helper()
	env := h.env()
	env.Cluster = clusterOf(peerAddr, selfAddr)
	other := startWithFakePeer(t, h, links, env)
	other.lead(t, h)
	return other
}

// lead connects the peer as the active node with the higher priority.
func (p *fakePeer) lead(t *testing.T, h *host) {
	t.Helper()
	p.events.Up(p)
	p.send(t, oplog.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: leaderGeneration, Active: peerAddr, Peers: []string{peerAddr, selfAddr},
	}}))
	if active := h.node.Status().Active; active != peerAddr {
		t.Fatalf("got active node %q, want the peer", active)
	}
}

// leaderGeneration is the generation that lead announces.
const leaderGeneration = 1 << 31

// clusterOf returns the cluster configuration of selfAddr. The peers are in order of priority.
func clusterOf(peers ...string) Cluster {
	return Cluster{
		Advertise: selfAddr, Peers: peers, Secrets: []string{"a secret of this test"},
		// The node pings its own address, which must not reach a name server.
		Dial: func(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported },
	}
}

// patientHost returns a host with a failure timeout so long that its node never mistakes a busy
// machine for a pause.
func patientHost(t *testing.T) *host {
	h := newHost(t)
	h.options.FailureTimeout = time.Hour
	return h
}

// withRival starts an active node with a peer that is also active, in a greater generation.
func withRival(t *testing.T, h *host) *fakePeer {
	t.Helper()
	other := withPeer(t, h)
	other.claimActive(t, h)
	return other
}

// claimActive sends the heartbeat of an active node with a greater generation.
func (p *fakePeer) claimActive(t *testing.T, h *host) {
	t.Helper()
	p.send(t, oplog.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: h.node.Status().Generation + 2, Active: peerAddr, Peers: []string{selfAddr, peerAddr},
	}}))
}

// withStandbys starts an active node with a standby in sync at each address. It needs a bubble.
func withStandbys(t *testing.T, h *host, addrs ...string) (standbys []*fakePeer) {
	t.Helper()
	h.cluster = clusterOf(append([]string{selfAddr}, addrs...)...)
	events := startWithFakePeer(t, h, noLinks{}, h.env()).events
	for _, addr := range addrs {
		events.DialFailed(addr, peer.Refused, syscall.ECONNREFUSED)
		standbys = append(standbys, &fakePeer{events: events, addr: addr})
	}
	eventually(t, "the node is active", h.node.Serving)
	for _, p := range standbys {
		p.connect(t, h)
	}
	synctest.Wait()
	return standbys
}

// connect opens a new link and makes the peer a standby in sync.
func (p *fakePeer) connect(t *testing.T, h *host) {
	t.Helper()
	p.events.Up(p)
	p.claimStandby(t, h)
	p.catchUp(t, h.node)
}

// claimStandby sends the heartbeat of a standby that follows the node.
func (p *fakePeer) claimStandby(t *testing.T, h *host) {
	t.Helper()
	p.send(t, oplog.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Standby, Generation: h.node.Status().Generation, Active: selfAddr, Peers: h.cluster.Peers, Candidate: true,
	}}))
}

// disconnect breaks the link and lets the node react. A pending handoff to the peer fails.
func (p *fakePeer) disconnect() {
	p.events.Down(p, io.EOF)
	synctest.Wait()
}

// receive returns the frames that the node has for the peer.
func (p *fakePeer) receive() []byte { return p.events.Pull(p, nil, peer.MaxFrame) }

// takeOver accepts the node's handoff offer and becomes active.
func (p *fakePeer) takeOver(t *testing.T, h *host) {
	t.Helper()
	for frame := range framesOf(p.receive()) {
		var msg role.Message
		if oplog.Kind(frame[0]) == oplog.Control && oplog.ReadControl(frame[1:], &msg) == nil && msg.Offer != nil {
			p.send(t, oplog.AppendControl(nil, role.Message{Ready: msg.Offer.ID}))
		}
	}
	p.claimActive(t, h)
	synctest.Wait()
}

// beginHandoff stops the node from deciding until its standby takes over or disconnects.
func (h *host) beginHandoff() {
	h.tb.Helper()
	if err := h.node.RequestHandoff(Handover{}); err != nil {
		h.tb.Fatal(err)
	}
	synctest.Wait()
}
