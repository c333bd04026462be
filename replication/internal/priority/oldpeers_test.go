package priority_test

import (
	"bytes"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/nodetest"
)

func crash(p *hosttest.FakePeer) {
	p.Disconnect()
	p.Events.DialFailed(p.Peer, peer.Refused, syscall.ECONNREFUSED)
}

// linkAsOld connects the peer with a heartbeat that names no abilities.
func linkAsOld(t *testing.T, p *hosttest.FakePeer, h role.Heartbeat) {
	t.Helper()
	p.Events.Up(p)
	p.SendFrame(t, oplog.AppendControl(nil, role.Message{Heartbeat: &h}))
}

// wantWithheld checks that the node has sent the peer only control messages, and reports why.
func wantWithheld(t *testing.T, h *hosttest.Host, old *hosttest.FakePeer) {
	t.Helper()
	for frame := range nodetest.Frames(old.Receive()) {
		if oplog.Kind(frame[0]) != oplog.Control {
			t.Errorf("the old peer was sent the frame %q", frame)
		}
	}
	for _, p := range h.Node.Status().Peers {
		if !p.This && (p.Linked || p.Synced || !strings.Contains(p.Trouble, "upgrade them together")) {
			t.Errorf("got the status %+v, want a refused peer with the remedy", p)
		}
	}
	if h.Logged("copy-withheld") != 1 || old.Closed.Load() {
		t.Errorf("got the warnings %q, link closed = %t; want one line and an open link", h.Warnings(), old.Closed.Load())
	}
}

func TestStandbyOfATooOldNodeNeverTakesOver(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*hosttest.FakePeer){"crash": crash, "freeze": func(*hosttest.FakePeer) {}} {
		t.Run(name, func(t *testing.T) {
			hosttest.Bubble(t, func(t *testing.T) {
				h := hosttest.NewHost(t)
				h.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, hosttest.PeerAddr)
				old := hosttest.StartWithFakePeer(t, h, hosttest.NoLinks{}, h.Settings())
				linkAsOld(t, old, role.Heartbeat{Role: role.Active, Generation: 5, Active: hosttest.PeerAddr, Peers: h.Cluster.Peers, Candidate: true})
				wantWithheld(t, h, old)

				end(old)
				time.Sleep(5 * time.Minute)
				if s := h.Node.Status(); s.Role == role.Active || !strings.Contains(s.Peers[1].Trouble, "does not take over") {
					t.Errorf("got the role %s and the trouble %q, want a node that says why it waits", s.Role, s.Peers[1].Trouble)
				}
			})
		})
	}
}

func TestActiveNodeServesOnAndExchangesNoLocksWithATooOldNode(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		h.Options.Sync = true
		old, c := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0], h.Connect()
		crash(old)
		c.Acquire("60", "held")

		linkAsOld(t, old, role.Heartbeat{Role: role.Standby, Generation: h.Node.Status().Generation, Active: hosttest.SelfAddr, Peers: h.Cluster.Peers})
		old.SendGrants(t, h, hosttest.GrantedElsewhere(h))
		old.Join(t, h.Node)
		c.Expect("Q k", "Q 0 0 0 k")
		c.Acquire("60/2", "shared")
		wantWithheld(t, h, old)
	})
}

// Without them, the old standby would take over beside the active node.
func TestRefusedPeerKeepsGettingHeartbeats(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		old := hosttest.WithPeer(t, h)
		standby := role.Message{Heartbeat: &role.Heartbeat{Role: role.Standby, Peers: []string{hosttest.SelfAddr, hosttest.PeerAddr}}}
		for range 10 {
			old.SendFrame(t, oplog.AppendControl(nil, standby))
			old.Receive()
			time.Sleep(h.Node.Options().FailureTimeout / 2)
			if sent := old.Receive(); !bytes.Contains(sent, []byte(`"Heartbeat"`)) || old.Closed.Load() || !h.Node.Serving() {
				t.Fatalf("the old peer was sent %q, link closed = %t; want a heartbeat of an active node", sent, old.Closed.Load())
			}
		}
	})
}

func TestRefusalEndsWhenThePeerIsUpgraded(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Cluster = hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr)
		other := hosttest.StartWithFakePeer(t, h, hosttest.NoLinks{}, h.Settings())
		linkAsOld(t, other, role.Heartbeat{Role: role.Active, Generation: 5, Active: hosttest.PeerAddr, Peers: h.Cluster.Peers})
		crash(other)

		other.Lead(t, h)
		if p := h.Node.Status().Peers[0]; !p.Linked || strings.Contains(p.Trouble, "refuses") {
			t.Errorf("got the status %+v, want a linked peer", p)
		}
		crash(other)
		time.Sleep(5 * time.Minute)
		if s := h.Node.Status(); s.Role != role.Active {
			t.Errorf("got the role %s, want a takeover", s.Role)
		}
	})
}
