package replication

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/nodetest"
)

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
	nodetest.Eventually(t, "the node is active", h.node.Serving)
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
	settings := h.settings()
	settings.Options.Heartbeat, settings.Options.FailureTimeout = 10*time.Millisecond, time.Hour
	settings.Cluster = clusterOf(selfAddr, "elsewhere:7301")
	h.node.Reconfigure(settings)
	other.events.Down(other, errors.New("reset"))
	other.events.DialFailed("elsewhere:7301", peer.Refused, syscall.ECONNREFUSED)
	other.events.DialFailed(peerAddr, peer.Refused, syscall.ECONNREFUSED)
	nodetest.Eventually(t, "the node is active", h.node.Serving)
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
	h.connect().Acquire("30", "k")
	if p := standby(); p.Missing != 1 || p.Behind <= 0 {
		t.Errorf("got %+v, want a lag of 1 entry", p)
	}
	other.acknowledge(t, h.node)
	if p := standby(); p.Missing != 0 || p.Behind != 0 {
		t.Errorf("got %+v after the acknowledgement, want no lag", p)
	}
}

func TestSingleNodeStatusHasNoPeers(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	s := h.node.Status()
	if s.Role != role.Active || s.Since.IsZero() || s.Peers != nil || s.Moves != (RoleTransitions{}) {
		t.Errorf("got %+v, want an active node without peers", s)
	}
	h.mustStop()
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
			mac := hmac.New(sha256.New, []byte(secret))
			_, _ = fmt.Fprintf(mac, "heartbeat\n%s\n%s\n", peerAddr, selfAddr)
			beat.SecretMark = hex.EncodeToString(mac.Sum(nil)[:16])
		}
		other.sendControl(t, role.Message{Heartbeat: &beat})
		return h.node.Status().Peers[0].Trouble
	}
	for _, secret := range []string{"", "a different secret of this test", clusterOf(peerAddr, selfAddr).Secrets[0]} {
		if got, differs := trouble(secret), secret == "a different secret of this test"; strings.Contains(got, "a secret that this node does not know") != differs {
			t.Errorf("secret %q: unexpected trouble %q", secret, got)
		}
	}
	if !h.warned("secrets-differ") {
		t.Errorf("got warnings %q, want one about the secret", h.warnings())
	}
}

func TestStandbyReportsWaitersAndHoldOffsOfActiveNode(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := startSyncedStandby(t, h)
	other.sendControl(t, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: activeGeneration, Active: peerAddr, Peers: []string{peerAddr, selfAddr},
		HeldOff: map[string]time.Duration{selfAddr: time.Hour}, Waiting: new(3),
	}})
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
			time.Sleep(store.ProbeInterval)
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

func TestPeersExchangeWaiterCountAndSecretMark(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2, nil)
	sock := nodetest.DialTCP(t, nodes[0].addr)
	defer sock.Close()
	if _, err := fmt.Fprint(sock, "A 60 0 k\nA 60 0 k\nA 60 0 k\n"); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the standby knows that two acquires wait", func() bool {
		waiting := nodes[1].node.Status().Waiting
		return waiting != nil && *waiting == 2
	})

	settings := nodes[1].settings()
	settings.Cluster.Secrets = []string{"a different secret of this test"}
	nodes[1].node.Reconfigure(settings)
	for i, n := range nodes {
		nodetest.Eventually(t, n.addr+" knows that the secrets differ", func() bool {
			return strings.Contains(n.node.Status().Peers[1-i].Trouble, "a secret that this node does not know")
		})
	}
	settings.Cluster.Secrets = []string{"a secret of this test", "a different secret of this test"}
	nodes[1].node.Reconfigure(settings)
	for i, n := range nodes {
		nodetest.Eventually(t, n.addr+" knows that the secrets agree", func() bool { return n.node.Status().Peers[1-i].Trouble == "" })
	}
}

func TestRoleTransitionsAreCountedOnBothNodes(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, func(o *Options) {
		o.FailureTimeout, o.FailbackDelay = 20*time.Second, time.Hour
	})
	for _, n := range nodes {
		n.start()
	}
	first, second := nodes[0], nodes[1]
	awaitSettled(t, first, second)
	began := first.node.Status().Since
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if _, err := first.node.Handoff(ctx, HandoffRequest{Keep: time.Hour}); err != nil {
		t.Fatal(err)
	}
	awaitSettled(t, second, first)
	given := first.node.Status()
	if m := given.Moves; m.Handoffs.Count != 1 || m.Handoffs.Total <= 0 || m.FailedHandoffs != 0 || !given.Since.After(began) {
		t.Errorf("old active node: got %+v, want one handoff", given)
	}
	if m := second.node.Status().Moves; m.Takeovers.Count != 1 || m.Takeovers.Total <= 0 || m.Failovers.Count != 0 {
		t.Errorf("new active node: got %+v, want one takeover", m)
	}
	second.kill()
	awaitSettled(t, first)
	if m := first.node.Status().Moves; m.Failovers.Count != 1 || m.Failovers.Total <= 0 || m.Handoffs.Count != 1 {
		t.Errorf("got %+v, want one failover and one handoff", m)
	}
}
