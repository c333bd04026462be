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

const here, there = "here:7301", "there:7301"

// puppet is a peer that a test speaks for, and the link with it. What it is sent is
// passed over.
type puppet struct {
	events LinkEvents
	// addr is the peer's address; empty for there.
	addr string
	// sends counts how often the node wanted entries sent without delay.
	sends atomic.Int32
}

func (p *puppet) Addr() string { return cmp.Or(p.addr, there) }
func (*puppet) Wake()          {}
func (*puppet) WakeSoon()      {}
func (p *puppet) Send()        { p.sends.Add(1) }
func (*puppet) Answer()        {}
func (*puppet) Close(error)    {}

func (p *puppet) says(t *testing.T, frame []byte) {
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

// startBeside starts a node whose peer the test plays, over the links of a transport.
func startBeside(t *testing.T, h *host, links Transport, env Env) *puppet {
	t.Helper()
	other := &puppet{}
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

// withPeer starts a node that is active and has a link with a peer.
func withPeer(t *testing.T, h *host) *puppet {
	t.Helper()
	env := h.env()
	env.Options.Heartbeat = ShortestHeartbeat
	env.Cluster = clusterOf(here, there)
	other := startBeside(t, h, noLinks{}, env)
	other.events.DialFailed(there, peer.Refused, syscall.ECONNREFUSED)
	for end := time.Now().Add(patience); !h.node.Serving(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the node is never active")
		}
	}
	other.events.Up(other)
	return other
}

// standbyOf starts a node that follows a peer, over the links of a transport.
func standbyOf(t *testing.T, h *host, links Transport) *puppet {
	t.Helper()
	env := h.env()
	env.Cluster = clusterOf(there, here)
	other := startBeside(t, h, links, env)
	other.leads(t, h)
	return other
}

// leads has the node follow the peer, which has the higher priority.
func (p *puppet) leads(t *testing.T, h *host) {
	t.Helper()
	p.events.Up(p)
	p.says(t, oplog.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: reignThere, Active: there, Peers: []string{there, here},
	}}))
	if active := h.node.Status().Active; active != there {
		t.Fatalf("the node follows %q", active)
	}
}

// reignThere is the generation of a peer that leads.
const reignThere = 1 << 31

// clusterOf is one of the node here and others, in the order of their priority.
func clusterOf(peers ...string) Cluster {
	return Cluster{
		Advertise: here, Peers: peers, Secrets: []string{"a secret of this test"},
		// The node pings its own address, which must not reach a name server.
		Dial: func(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported },
	}
}

// patientHost is a machine whose node does not take a busy one for a pause, after which it
// would ask the other node who is active.
func patientHost(t *testing.T) *host {
	h := newHost(t)
	h.options.FailureTimeout = time.Hour
	return h
}

// besideAnother starts a node that is active, and has it hear of another one that is,
// too, in a greater generation.
func besideAnother(t *testing.T, h *host) *puppet {
	t.Helper()
	other := withPeer(t, h)
	other.reigns(t, h)
	return other
}

// reigns has the peer say that it is active, in a greater generation.
func (p *puppet) reigns(t *testing.T, h *host) {
	t.Helper()
	p.says(t, oplog.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: h.node.Status().Generation + 2, Active: there, Peers: []string{here, there},
	}}))
}

// withStandbys starts an active node with a standby in sync at each address. It needs a bubble.
func withStandbys(t *testing.T, h *host, addrs ...string) (standbys []*puppet) {
	t.Helper()
	h.cluster = clusterOf(append([]string{here}, addrs...)...)
	events := startBeside(t, h, noLinks{}, h.env()).events
	for _, addr := range addrs {
		events.DialFailed(addr, peer.Refused, syscall.ECONNREFUSED)
		standbys = append(standbys, &puppet{events: events, addr: addr})
	}
	eventually(t, "the node is active", h.node.Serving)
	for _, p := range standbys {
		p.connects(t, h)
	}
	synctest.Wait()
	return standbys
}

// connects makes the peer a standby in sync, over a new link.
func (p *puppet) connects(t *testing.T, h *host) {
	t.Helper()
	p.events.Up(p)
	p.standsBy(t, h)
	p.follows(t, h.node)
}

// standsBy sends the heartbeat of a standby that follows the node.
func (p *puppet) standsBy(t *testing.T, h *host) {
	t.Helper()
	p.says(t, oplog.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Standby, Generation: h.node.Status().Generation, Active: here, Peers: h.cluster.Peers, Candidate: true,
	}}))
}

// disconnects breaks the link and lets the node react. A handoff to the peer fails then.
func (p *puppet) disconnects() {
	p.events.Down(p, io.EOF)
	synctest.Wait()
}

// receives returns the frames that the node has for the peer.
func (p *puppet) receives() []byte { return p.events.Pull(p, nil, peer.MaxFrame) }

// takesOver accepts the node's offer of a handoff and becomes active.
func (p *puppet) takesOver(t *testing.T, h *host) {
	t.Helper()
	for frame := range framesOf(p.receives()) {
		var msg role.Message
		if oplog.Kind(frame[0]) == oplog.Control && oplog.ReadControl(frame[1:], &msg) == nil && msg.Offer != nil {
			p.says(t, oplog.AppendControl(nil, role.Message{Ready: msg.Offer.ID}))
		}
	}
	p.reigns(t, h)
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
