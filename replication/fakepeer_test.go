package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/replication/internal/upgrade"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/nodetest"
)

// The addresses of the node under test and its fake peers. The corpus of FuzzPeer contains them.
const (
	selfAddr       = "here:7301"
	peerAddr       = "there:7301"
	secondPeerAddr = "yonder:7301"
)

// fakePeer is a peer that the test controls. It also acts as the node's link to that peer.
type fakePeer struct {
	nodetest.Link
	events priority.LinkEvents
}

func (p *fakePeer) send(t *testing.T, frame []byte) {
	t.Helper()
	if err := p.events.Frame(p, frame); err != nil {
		t.Fatal(err)
	}
}

func (p *fakePeer) sendControl(t *testing.T, message any) {
	t.Helper()
	p.send(t, oplog.AppendControl(nil, message))
}

// join asks the node for a copy of its locks.
func (p *fakePeer) join(t *testing.T, n *Node) {
	t.Helper()
	p.send(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: n.Status().Generation}))
}

// noLinks is a transport that makes no links by itself.
type noLinks struct{}

func (noLinks) Configure(peer.Config)         {}
func (noLinks) Accept(net.Conn, []byte) error { return nil }
func (noLinks) Close()                        {}

// startWithFakePeer starts a node on the given transport. The returned peer is not connected yet.
func startWithFakePeer(t *testing.T, h *host, links priority.Transport, settings Settings) *fakePeer {
	t.Helper()
	other := &fakePeer{Link: nodetest.Link{Peer: peerAddr}}
	world := realWorld()
	world.NewTransport = func(events priority.LinkEvents) priority.Transport {
		other.events = events
		return links
	}
	h.replaceNode(world)
	if err := h.node.Start(context.Background(), settings); err != nil {
		t.Fatal(err)
	}
	return other
}

// withPeer starts an active node and connects a peer to it.
func withPeer(t *testing.T, h *host) *fakePeer {
	t.Helper()
	settings := h.settings()
	settings.Options.Heartbeat = ShortestHeartbeat
	settings.Cluster = clusterOf(selfAddr, peerAddr)
	other := startWithFakePeer(t, h, noLinks{}, settings)
	other.events.DialFailed(peerAddr, peer.Refused, syscall.ECONNREFUSED)
	nodetest.Eventually(t, "the node is active", h.node.Serving)
	other.events.Up(other)
	return other
}

// startStandby starts a node that follows the returned peer.
func startStandby(t *testing.T, h *host, links priority.Transport) *fakePeer {
	t.Helper()
	settings := h.settings()
	settings.Cluster = clusterOf(peerAddr, selfAddr)
	other := startWithFakePeer(t, h, links, settings)
	other.lead(t, h)
	return other
}

// lead connects the peer as the active node with the higher priority.
func (p *fakePeer) lead(t *testing.T, h *host) {
	t.Helper()
	p.events.Up(p)
	p.sendControl(t, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: leaderGeneration, Active: peerAddr, Peers: []string{peerAddr, selfAddr},
	}})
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
	p.sendControl(t, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: h.node.Status().Generation + 2, Active: peerAddr, Peers: []string{selfAddr, peerAddr},
	}})
}

// withStandbys starts an active node with a standby in sync at each address. It needs a bubble.
func withStandbys(t *testing.T, h *host, addrs ...string) (standbys []*fakePeer) {
	t.Helper()
	h.cluster = clusterOf(append([]string{selfAddr}, addrs...)...)
	events := startWithFakePeer(t, h, noLinks{}, h.settings()).events
	for _, addr := range addrs {
		events.DialFailed(addr, peer.Refused, syscall.ECONNREFUSED)
		standbys = append(standbys, &fakePeer{Link: nodetest.Link{Peer: addr}, events: events})
	}
	nodetest.Eventually(t, "the node is active", h.node.Serving)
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
	p.sendControl(t, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Standby, Generation: h.node.Status().Generation, Active: selfAddr, Peers: h.cluster.Peers, Candidate: true,
	}})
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
	for frame := range nodetest.Frames(p.receive()) {
		var msg role.Message
		if oplog.Kind(frame[0]) == oplog.Control && oplog.ReadControl(frame[1:], &msg) == nil && msg.Offer != nil {
			p.sendControl(t, role.Message{Ready: msg.Offer.ID})
		}
	}
	p.claimActive(t, h)
	synctest.Wait()
}

// beginHandoff stops the node from deciding until its standby takes over or disconnects.
func (h *host) beginHandoff() {
	h.tb.Helper()
	if err := h.node.RequestHandoff(HandoffRequest{}); err != nil {
		h.tb.Fatal(err)
	}
	synctest.Wait()
}

// catchUp makes the peer a standby in sync. It does not acknowledge later entries.
func (p *fakePeer) catchUp(t *testing.T, n *Node) {
	t.Helper()
	p.join(t, n)
	for len(p.receive()) > 0 {
	}
	p.acknowledge(t, n)
}

// acknowledge acknowledges the node's whole log.
func (p *fakePeer) acknowledge(t *testing.T, n *Node) {
	t.Helper()
	end := n.Status().Position
	p.send(t, oplog.AppendAck(nil, oplog.AckFrame{Generation: end.Generation, Index: end.Number, Complete: true}))
}

// sendGrants sends the locks that the peer granted while it was active, then joins as a standby.
func (p *fakePeer) sendGrants(t *testing.T, h *host, grants ...lockcore.Held) {
	t.Helper()
	frame := []byte{byte(oplog.Grants)}
	for i := range grants {
		frame = oplog.AppendHeld(frame, &grants[i])
	}
	p.send(t, frame)
	p.join(t, h.node)
}

// startSyncedStandby starts a standby in sync with the returned peer, which need not send further
// heartbeats.
func startSyncedStandby(t *testing.T, h *host) *fakePeer {
	t.Helper()
	settings := h.settings()
	settings.Options.Heartbeat, settings.Options.FailureTimeout = time.Minute, time.Hour
	settings.Cluster = clusterOf(peerAddr, selfAddr)
	other := startWithFakePeer(t, h, noLinks{}, settings)
	other.events.Up(other)
	other.announce(t, oplog.Position{})
	other.send(t, oplog.AppendBegin(nil, oplog.BeginFrame{ID: 1, Generation: activeGeneration, LogID: 7, Resume: true}))
	return other
}

// activeGeneration is the peer's generation in startSyncedStandby.
const activeGeneration = 5

// announce sends the heartbeat of an active node whose log ends at the given position.
func (p *fakePeer) announce(t *testing.T, at oplog.Position) {
	t.Helper()
	message := role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: activeGeneration, Active: peerAddr, Peers: []string{peerAddr, selfAddr}, Candidate: true, Position: at,
	}}
	p.sendControl(t, priority.ControlMessage{Message: message, Abilities: upgrade.Abilities{ReadsShared: true}})
}

// sendEntries sends grants as the first entries of the peer's log.
func (p *fakePeer) sendEntries(t *testing.T, grants int) {
	t.Helper()
	frame := oplog.AppendEntriesHead(nil, activeGeneration, 1)
	for i := range grants {
		frame = oplog.AppendEntry(frame, &oplog.Entry{
			Kind: oplog.Granted, Key: fmt.Appendf(nil, "k%d", i), Token: lockcore.Token(activeGeneration, 0, uint64(i+1)),
			Owner: &lockcore.Owner{}, Lease: time.Hour, Remaining: time.Hour,
		})
	}
	p.send(t, frame)
}
