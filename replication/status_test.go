package replication

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/role"
)

// startSyncedStandby starts a standby in sync with the returned peer, which need not send further
// heartbeats.
func startSyncedStandby(t *testing.T, h *host) *fakePeer {
	t.Helper()
	env := h.env()
	env.Options.Heartbeat, env.Options.FailureTimeout = time.Minute, time.Hour
	env.Cluster = clusterOf(peerAddr, selfAddr)
	other := startWithFakePeer(t, h, noLinks{}, env)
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
	p.send(t, oplog.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: activeGeneration, Active: peerAddr, Peers: []string{peerAddr, selfAddr}, Candidate: true, Position: at,
	}}))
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

func TestStandbyReportsMissingAndLostEntries(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := startSyncedStandby(t, h)
	other.sendEntries(t, 5)
	other.announce(t, oplog.Position{Generation: activeGeneration, Index: 7, LogID: 7})

	s := h.node.Status()
	active, this := s.Peers[0], s.Peers[1]
	if active.Address != peerAddr || active.This || active.Role != role.Active || !active.Linked || !active.Synced || active.Measured {
		t.Errorf("got peer %+v, want it active, linked and in sync", active)
	}
	if !this.This || this.Role != role.Standby || !this.Synced || !this.Measured || this.Missing != 2 || this.Behind <= 0 {
		t.Errorf("got %+v, want a standby in sync that lacks 2 entries", this)
	}

	other.events.Down(other, errors.New("reset"))
	other.events.DialFailed(peerAddr, peer.Refused, syscall.ECONNREFUSED)
	eventually(t, "the node is active", h.node.Serving)
	s = h.node.Status()
	if m := s.Moves; m.Failovers.Count != 1 || m.Failovers.Total <= 0 || m.Unreceived != 2 || m.Takeovers.Count != 0 {
		t.Errorf("got %+v, want one failover with 2 lost entries", m)
	}
	if lost := s.Peers[0]; lost.Role != "" || lost.Linked || lost.Synced || lost.Trouble != syscall.ECONNREFUSED.Error() {
		t.Errorf("got peer %+v, want it unreachable", lost)
	}
}

// A peer that was removed from the list is forgotten as soon as it stops.
func TestFailoverFromRemovedPeerIsCounted(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := startSyncedStandby(t, h)
	other.sendEntries(t, 5)
	other.announce(t, oplog.Position{Generation: activeGeneration, Index: 7, LogID: 7})
	env := h.env()
	env.Options.Heartbeat, env.Options.FailureTimeout = 10*time.Millisecond, time.Hour
	env.Cluster = clusterOf(selfAddr, "elsewhere:7301")
	h.node.Reconfigure(env)
	other.events.Down(other, errors.New("reset"))
	other.events.DialFailed("elsewhere:7301", peer.Refused, syscall.ECONNREFUSED)
	other.events.DialFailed(peerAddr, peer.Refused, syscall.ECONNREFUSED)
	eventually(t, "the node is active", h.node.Serving)
	if m := h.node.Status().Moves; m.Failovers.Count != 1 || m.Unreceived != 2 {
		t.Errorf("got %+v, want one failover with 2 lost entries", m)
	}
}

func TestActiveNodeReportsStandbyLag(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.FailureTimeout = time.Hour
	other := withPeer(t, h)
	other.catchUp(t, h.node)
	standby := func() Peer { return h.node.Status().Peers[1] }
	if p := standby(); !p.Linked || !p.Synced || !p.Measured || p.Missing != 0 || p.Behind != 0 {
		t.Errorf("got %+v, want a standby in sync without lag", p)
	}
	h.connect().acquire("30", "k")
	if p := standby(); p.Missing != 1 || p.Behind <= 0 {
		t.Errorf("got %+v, want a lag of 1 entry", p)
	}
	other.acknowledge(t, h.node)
	if p := standby(); p.Missing != 0 || p.Behind != 0 {
		t.Errorf("got %+v after the acknowledgement, want no lag", p)
	}
}

// Under load some entries are always in flight. That must not look like a growing lag.
func TestLagStaysSmallWhileCopyKeepsUp(t *testing.T) {
	t.Parallel()
	var g lag
	const second = lockcore.Instant(time.Second)
	for i := range uint64(100) {
		g.measure(lockcore.Instant(i)*second, 10*i, 10*i+10) // always 10 entries behind the end
	}
	if behind := (99 * second).Since(g.whole); behind > 2*time.Second {
		t.Errorf("got lag %s, want at most 2s", behind)
	}
	for i := range uint64(100) {
		g.measure(lockcore.Instant(100+i)*second, 990, 1000+10*i)
	}
	if behind := (199 * second).Since(g.whole); behind < 100*time.Second {
		t.Errorf("got lag %s for a stalled copy, want at least 100s", behind)
	}
}

func TestSingleNodeStatusHasNoPeers(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	s := h.node.Status()
	if s.Role != role.Active || s.Since.IsZero() || s.Peers != nil || s.Moves != (Moves{}) {
		t.Errorf("got %+v, want an active node without peers", s)
	}
	if err := h.stop(); err != nil {
		t.Fatal(err)
	}
	if s := h.node.Status(); s.Role != "" {
		t.Errorf("got %+v after the shutdown, want no role", s)
	}
}

// An established link survives a change of the secret, so the mistake would otherwise show only
// after a restart.
func TestStatusReportsDifferentSecrets(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := startSyncedStandby(t, h)
	trouble := func(secret string) string {
		beat := role.Heartbeat{Role: role.Active, Generation: activeGeneration, Active: peerAddr, Peers: []string{peerAddr, selfAddr}}
		if secret != "" {
			beat.SecretMark = secretMark(secret, peerAddr, selfAddr)
		}
		other.send(t, oplog.AppendControl(nil, role.Message{Heartbeat: &beat}))
		return h.node.Status().Peers[0].Trouble
	}
	for _, secret := range []string{"", "another secret than that", clusterOf(peerAddr, selfAddr).Secrets[0]} {
		if got, differs := trouble(secret), secret == "another secret than that"; (got == secretDiffers) != differs {
			t.Errorf("secret %q: unexpected trouble %q", secret, got)
		}
	}
	if !h.warned("a peer proves a secret that this node does not know: after a restart they may not link again") {
		t.Errorf("got warnings %q, want one about the secret", h.warnings())
	}
}

func TestStandbyReportsWaitersAndHoldOffsOfActiveNode(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := startSyncedStandby(t, h)
	other.send(t, oplog.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: activeGeneration, Active: peerAddr, Peers: []string{peerAddr, selfAddr},
		HeldOff: map[string]time.Duration{selfAddr: time.Hour}, Waiting: new(3),
	}}))
	s := h.node.Status()
	if left := s.Peers[1].HeldOff; left <= 59*time.Minute || left > time.Hour || s.Peers[0].HeldOff != 0 {
		t.Errorf("got peers %+v, want only this node held off, for an hour", s.Peers)
	}
	if !s.IsCopy || s.Waiting == nil || *s.Waiting != 3 {
		t.Errorf("got %v waiters, want 3", s.Waiting)
	}
}

func TestStatusReportsStorageError(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		failure := func() string {
			time.Sleep(storageCheck)
			synctest.Wait()
			return h.node.Status().StorageError
		}
		if got := failure(); got != "" {
			t.Errorf("got storage error %q, want none", got)
		}
		h.storage.breakAt("store", "generation", "fails")
		if got := failure(); got == "" {
			t.Error("the status does not report the failing storage")
		}
		h.storage.repair()
		if got := failure(); got != "" {
			t.Errorf("got storage error %q after the repair, want none", got)
		}
	})
}
