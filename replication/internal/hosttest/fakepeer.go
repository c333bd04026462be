package hosttest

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
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// The addresses of the node under test and its fake peers. The corpus of FuzzPeer contains them.
const (
	SelfAddr       = "here:7301"
	PeerAddr       = "there:7301"
	SecondPeerAddr = "yonder:7301"
)

// FakePeer is a peer that the test controls. It also acts as the node's link to that peer.
type FakePeer struct {
	nodetest.Link
	Events peer.Handler
}

func (p *FakePeer) SendFrame(t *testing.T, frame []byte) {
	t.Helper()
	if err := p.Events.Frame(p, frame); err != nil {
		t.Fatal(err)
	}
}

// SendControl sends a control message. It marks an unmarked heartbeat with the tests' secret.
func (p *FakePeer) SendControl(t *testing.T, message any) {
	t.Helper()
	if m, ok := message.(role.Message); ok {
		message = engine.ControlMessage{Message: m}
	}
	if m, ok := message.(engine.ControlMessage); ok && m.Heartbeat != nil && m.Heartbeat.SecretMark == "" {
		sender := engine.NewAgreement(nil)
		sender.Configure(replication.Cluster{Advertise: p.Addr(), Secrets: ClusterOf().Secrets})
		beat := *m.Heartbeat
		beat.SecretMark = sender.SecretMark(SelfAddr)
		m.Heartbeat = &beat
		message = m
	}
	p.SendFrame(t, oplog.AppendControl(nil, message))
}

// Join asks the node for a copy of its locks.
func (p *FakePeer) Join(t *testing.T, n *replication.Node) {
	t.Helper()
	p.SendFrame(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: n.Status().Generation}))
}

// NoLinks is a transport that makes no links by itself.
type NoLinks struct{}

func (NoLinks) Configure(peer.Config) {}

func (NoLinks) Redial(string) {}

func (NoLinks) Accept(net.Conn, []byte) error { return nil }

func (NoLinks) Close() {}

// StartWithFakePeer starts a node on the given transport. The returned peer is not connected yet.
func StartWithFakePeer(t *testing.T, h *Host, links engine.Transport, settings replication.Settings) *FakePeer {
	t.Helper()
	other := &FakePeer{Link: nodetest.Link{Peer: PeerAddr}}
	world := RealWorld()
	world.NewTransport = func(events peer.Handler) engine.Transport {
		other.Events = events
		return links
	}
	h.ReplaceNode(world)
	if err := h.Node.Start(context.Background(), settings); err != nil {
		t.Fatal(err)
	}
	return other
}

// WithPeer starts an active node and connects a peer to it.
func WithPeer(t *testing.T, h *Host) *FakePeer {
	t.Helper()
	settings := h.Settings()
	settings.Options.Heartbeat = replication.ShortestHeartbeat
	settings.Cluster = ClusterOf(SelfAddr, PeerAddr)
	other := StartWithFakePeer(t, h, NoLinks{}, settings)
	other.Events.DialFailed(PeerAddr, peer.Refused, syscall.ECONNREFUSED)
	poll.Until(t, "the node is active", h.Node.Serving)
	other.Events.Up(other)
	return other
}

// StartStandby starts a node that follows the returned peer.
func StartStandby(t *testing.T, h *Host, links engine.Transport) *FakePeer {
	t.Helper()
	settings := h.Settings()
	settings.Cluster = ClusterOf(PeerAddr, SelfAddr)
	other := StartWithFakePeer(t, h, links, settings)
	other.Lead(t, h)
	return other
}

// Lead connects the peer as the active node with the higher priority.
func (p *FakePeer) Lead(t *testing.T, h *Host) {
	t.Helper()
	p.Events.Up(p)
	p.SendControl(t, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: LeaderGeneration, Active: PeerAddr, Peers: []string{PeerAddr, SelfAddr},
	}})
	if active := h.Node.Status().Active; active != PeerAddr {
		t.Fatalf("got active node %q, want the peer", active)
	}
}

// LeaderGeneration is the generation that lead announces.
const LeaderGeneration = 1 << 31

// ClusterOf returns the cluster configuration of SelfAddr. The peers are in order of priority.
func ClusterOf(peers ...string) replication.Cluster {
	return replication.Cluster{
		Advertise: SelfAddr, Peers: peers, Secrets: []string{"a secret of this test"},
		// The node pings its own address, which must not reach a name server.
		Dial: func(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported },
	}
}

// PatientHost returns a host with a failure timeout so long that its node never mistakes a busy
// machine for a pause.
func PatientHost(t *testing.T) *Host {
	h := NewHost(t)
	h.Options.FailureTimeout = time.Hour
	return h
}

// WithRival starts an active node with a peer that is also active, in a greater generation.
func WithRival(t *testing.T, h *Host) *FakePeer {
	t.Helper()
	other := WithPeer(t, h)
	other.ClaimActive(t, h)
	return other
}

// ClaimActive sends the heartbeat of an active node with a greater generation.
func (p *FakePeer) ClaimActive(t *testing.T, h *Host) {
	t.Helper()
	p.SendControl(t, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: h.Node.Status().Generation + 2, Active: PeerAddr, Peers: []string{SelfAddr, PeerAddr},
	}})
}

// WithStandbys starts an active node with a standby in sync at each address. It needs a bubble.
func WithStandbys(t *testing.T, h *Host, addrs ...string) (standbys []*FakePeer) {
	t.Helper()
	h.Cluster = ClusterOf(append([]string{SelfAddr}, addrs...)...)
	events := StartWithFakePeer(t, h, NoLinks{}, h.Settings()).Events
	for _, addr := range addrs {
		events.DialFailed(addr, peer.Refused, syscall.ECONNREFUSED)
		standbys = append(standbys, &FakePeer{Link: nodetest.Link{Peer: addr}, Events: events})
	}
	poll.Until(t, "the node is active", h.Node.Serving)
	for _, p := range standbys {
		p.Connect(t, h)
	}
	synctest.Wait()
	return standbys
}

// Connect opens a new link and makes the peer a standby in sync.
func (p *FakePeer) Connect(t *testing.T, h *Host) {
	t.Helper()
	p.Events.Up(p)
	p.ClaimStandby(t, h)
	p.CatchUp(t, h.Node)
}

// ClaimStandby sends the heartbeat of a standby that follows the node.
func (p *FakePeer) ClaimStandby(t *testing.T, h *Host) {
	t.Helper()
	p.SendControl(t, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Standby, Generation: h.Node.Status().Generation, Active: SelfAddr, Peers: h.Cluster.Peers, Candidate: true,
	}})
}

// Disconnect breaks the link and lets the node react. A pending handoff to the peer fails.
func (p *FakePeer) Disconnect() {
	p.Events.Down(p, io.EOF)
	synctest.Wait()
}

// Receive returns the frames that the node has for the peer.
func (p *FakePeer) Receive() []byte { return p.Events.Pull(p, nil, peer.MaxFrame) }

// TakeOver accepts the node's handoff offer and becomes active.
func (p *FakePeer) TakeOver(t *testing.T, h *Host) {
	t.Helper()
	for frame := range nodetest.Frames(p.Receive()) {
		var msg role.Message
		if oplog.Kind(frame[0]) == oplog.Control && oplog.ReadControl(frame[1:], &msg) == nil && msg.Offer != nil {
			p.SendControl(t, role.Message{Ready: msg.Offer.ID})
		}
	}
	p.ClaimActive(t, h)
	synctest.Wait()
}

// BeginHandoff stops the node from deciding until its standby takes over or disconnects.
func (h *Host) BeginHandoff() {
	h.TB.Helper()
	if err := h.Node.RequestHandoff(replication.HandoffRequest{}); err != nil {
		h.TB.Fatal(err)
	}
	synctest.Wait()
}

// CatchUp makes the peer a standby in sync. It does not acknowledge later entries.
func (p *FakePeer) CatchUp(t *testing.T, n *replication.Node) {
	t.Helper()
	p.Join(t, n)
	for len(p.Receive()) > 0 {
	}
	p.Acknowledge(t, n)
}

// Acknowledge acknowledges the node's whole log.
func (p *FakePeer) Acknowledge(t *testing.T, n *replication.Node) {
	t.Helper()
	end := n.Status().Position
	p.SendFrame(t, oplog.AppendAck(nil, oplog.AckFrame{Generation: end.Generation, Index: end.Index, Complete: true}))
}

// SendGrants sends the locks that the peer granted while it was active, then joins as a standby.
func (p *FakePeer) SendGrants(t *testing.T, h *Host, grants ...lockcore.Held) {
	t.Helper()
	frame := []byte{byte(oplog.Grants)}
	for i := range grants {
		frame = oplog.AppendHeld(frame, &grants[i])
	}
	p.SendFrame(t, frame)
	p.Join(t, h.Node)
}

// StartSyncedStandby starts a standby in sync with the returned peer, which need not send further
// heartbeats.
func StartSyncedStandby(t *testing.T, h *Host) *FakePeer {
	t.Helper()
	settings := h.Settings()
	settings.Options.Heartbeat, settings.Options.FailureTimeout = time.Minute, time.Hour
	settings.Cluster = ClusterOf(PeerAddr, SelfAddr)
	other := StartWithFakePeer(t, h, NoLinks{}, settings)
	other.Events.Up(other)
	other.Announce(t, oplog.Position{})
	other.SendFrame(t, oplog.AppendBegin(nil, oplog.BeginFrame{ID: 1, Generation: ActiveGeneration, LogID: 7, Resume: true}))
	return other
}

// ActiveGeneration is the peer's generation in StartSyncedStandby.
const ActiveGeneration = 5

// Announce sends the heartbeat of an active node whose log ends at the given position.
func (p *FakePeer) Announce(t *testing.T, at oplog.Position) {
	t.Helper()
	message := role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: ActiveGeneration, Active: PeerAddr, Peers: []string{PeerAddr, SelfAddr}, Candidate: true, Position: at,
	}}
	p.SendControl(t, message)
}

// SendEntries sends grants as the first entries of the peer's log.
func (p *FakePeer) SendEntries(t *testing.T, grants int) {
	t.Helper()
	frame := oplog.AppendEntriesHead(nil, ActiveGeneration, 1)
	for i := range grants {
		frame = oplog.AppendEntry(frame, &oplog.Entry{
			Kind: oplog.Granted, Key: fmt.Appendf(nil, "k%d", i), Token: lockcore.Token(ActiveGeneration, 0, uint64(i+1)),
			Owner: &lockcore.Owner{}, Lease: time.Hour, Remaining: time.Hour,
		})
	}
	p.SendFrame(t, frame)
}

// GrantedElsewhere returns a lock that another node granted in a greater generation.
func GrantedElsewhere(h *Host) lockcore.Held {
	return lockcore.Held{
		Key: []byte("k"), Token: lockcore.Token(h.Node.Status().Generation+2, 1, 1),
		Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour,
	}
}
