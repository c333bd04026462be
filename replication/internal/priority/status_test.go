package priority_test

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
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/poll"
)

// awaitTick returns when the clock has advanced. On Windows it stands still for up to 16 ms.
func awaitTick(t *testing.T) {
	t.Helper()
	began := time.Now()
	poll.Until(t, "the clock has advanced", func() bool { return time.Since(began) > 0 })
}

func TestStandbyReportsMissingAndLostEntries(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	other := hosttest.StartSyncedStandby(t, h)
	other.SendEntries(t, 5)
	other.Announce(t, oplog.Position{Generation: hosttest.ActiveGeneration, Index: 7, LogID: 7})
	awaitTick(t)

	s := h.Node.Status()
	active, this := s.Peers[0], s.Peers[1]
	if active.Address != hosttest.PeerAddr || active.This || active.Role != role.Active || !active.Linked || !active.Synced || active.Measured {
		t.Errorf("got peer %+v, want it active, linked and in sync", active)
	}
	if !this.This || this.Role != role.Standby || !this.Synced || !this.Measured || this.Missing != 2 || this.Behind <= 0 {
		t.Errorf("got %+v, want a standby in sync that lacks 2 entries", this)
	}

	other.Events.Down(other, errors.New("reset"))
	awaitTick(t)
	other.Events.DialFailed(hosttest.PeerAddr, peer.Refused, syscall.ECONNREFUSED)
	poll.Until(t, "the node is active", h.Node.Serving)
	s = h.Node.Status()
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
	h := hosttest.NewHost(t)
	other := hosttest.StartSyncedStandby(t, h)
	other.SendEntries(t, 5)
	other.Announce(t, oplog.Position{Generation: hosttest.ActiveGeneration, Index: 7, LogID: 7})
	settings := h.Settings()
	settings.Options.Heartbeat, settings.Options.FailureTimeout = 10*time.Millisecond, time.Hour
	settings.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, "elsewhere:7301")
	h.Node.Reconfigure(settings)
	other.Events.Down(other, errors.New("reset"))
	other.Events.DialFailed("elsewhere:7301", peer.Refused, syscall.ECONNREFUSED)
	other.Events.DialFailed(hosttest.PeerAddr, peer.Refused, syscall.ECONNREFUSED)
	poll.Until(t, "the node is active", h.Node.Serving)
	if m := h.Node.Status().Moves; m.Failovers.Count != 1 || m.Unreceived != 2 {
		t.Errorf("got %+v, want one failover with 2 lost entries", m)
	}
}

func TestActiveNodeReportsStandbyLag(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.FailureTimeout = time.Hour
	other := hosttest.WithPeer(t, h)
	other.CatchUp(t, h.Node)
	standby := func() replication.Peer { return h.Node.Status().Peers[1] }
	if p := standby(); !p.Linked || !p.Synced || !p.Measured || p.Missing != 0 || p.Behind != 0 {
		t.Errorf("got %+v, want a standby in sync without lag", p)
	}
	h.Connect().Acquire("30", "k")
	awaitTick(t)
	if p := standby(); p.Missing != 1 || p.Behind <= 0 {
		t.Errorf("got %+v, want a lag of 1 entry", p)
	}
	other.Acknowledge(t, h.Node)
	if p := standby(); p.Missing != 0 || p.Behind != 0 {
		t.Errorf("got %+v after the acknowledgement, want no lag", p)
	}
}

func TestSingleNodeStatusHasNoPeers(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	s := h.Node.Status()
	if s.Role != role.Active || s.Since.IsZero() || s.Peers != nil || s.Moves != (replication.RoleTransitions{}) {
		t.Errorf("got %+v, want an active node without peers", s)
	}
	h.MustStop()
	if s := h.Node.Status(); s.Role != "" {
		t.Errorf("got %+v after the shutdown, want no role", s)
	}
}

// An established link survives a change of the secret, so the mistake would otherwise show only
// after a restart.
func TestStatusReportsDifferentSecrets(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	other := hosttest.StartSyncedStandby(t, h)
	trouble := func(secret string) string {
		beat := role.Heartbeat{Role: role.Active, Generation: hosttest.ActiveGeneration, Active: hosttest.PeerAddr, Peers: []string{hosttest.PeerAddr, hosttest.SelfAddr}}
		mac := hmac.New(sha256.New, []byte(secret))
		_, _ = fmt.Fprintf(mac, "heartbeat\n%s\n%s\n", hosttest.PeerAddr, hosttest.SelfAddr)
		beat.SecretMark = hex.EncodeToString(mac.Sum(nil)[:16])
		other.SendControl(t, role.Message{Heartbeat: &beat})
		return h.Node.Status().Peers[0].Trouble
	}
	for _, secret := range []string{"a different secret of this test", hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr).Secrets[0]} {
		if got, differs := trouble(secret), secret == "a different secret of this test"; strings.Contains(got, "a secret that this node does not know") != differs {
			t.Errorf("secret %q: unexpected trouble %q", secret, got)
		}
	}
	if !h.Warned("secrets-differ") {
		t.Errorf("got warnings %q, want one about the secret", h.Warnings())
	}
}

func TestStandbyReportsWaitersAndHoldOffsOfActiveNode(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	other := hosttest.StartSyncedStandby(t, h)
	other.SendControl(t, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: hosttest.ActiveGeneration, Active: hosttest.PeerAddr, Peers: []string{hosttest.PeerAddr, hosttest.SelfAddr},
		HeldOff: map[string]time.Duration{hosttest.SelfAddr: time.Hour}, Waiting: new(3),
	}})
	s := h.Node.Status()
	if left := s.Peers[1].HeldOff; left <= 59*time.Minute || left > time.Hour || s.Peers[0].HeldOff != 0 {
		t.Errorf("got peers %+v, want only this node held off, for an hour", s.Peers)
	}
	if !s.IsCopy || s.Waiting == nil || *s.Waiting != 3 {
		t.Errorf("got %v waiters, want 3", s.Waiting)
	}
}

func TestStatusReportsStorageError(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		failure := func() string {
			time.Sleep(store.ProbeInterval)
			synctest.Wait()
			return h.Node.Status().StorageError
		}
		if got := failure(); got != "" {
			t.Errorf("got storage error %q, want none", got)
		}
		h.Storage.BreakAt("store", "generation", "fails")
		if got := failure(); got == "" {
			t.Error("the status does not report the failing storage")
		}
		h.Storage.Repair()
		if got := failure(); got != "" {
			t.Errorf("got storage error %q after the repair, want none", got)
		}
	})
}

func TestPeersExchangeWaiterCountAndSecretMark(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartCluster(t, 2, nil)
		sock := nodes[0].Caller().Conn
		defer sock.Close()
		if _, err := fmt.Fprint(sock, "A 60 0 k\nA 60 0 k\nA 60 0 k\n"); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "the standby knows that two acquires wait", func() bool {
			waiting := nodes[1].Node.Status().Waiting
			return waiting != nil && *waiting == 2
		})

		settings := nodes[1].Settings()
		settings.Cluster.Secrets = []string{"a different secret of this test"}
		nodes[1].Node.Reconfigure(settings)
		for i, n := range nodes {
			poll.Until(t, n.Addr+" knows that the secrets differ", func() bool {
				return strings.Contains(n.Node.Status().Peers[1-i].Trouble, "a secret that this node does not know")
			})
		}
		settings.Cluster.Secrets = []string{"a secret of this test", "a different secret of this test"}
		nodes[1].Node.Reconfigure(settings)
		for i, n := range nodes {
			poll.Until(t, n.Addr+" knows that the secrets agree", func() bool { return n.Node.Status().Peers[1-i].Trouble == "" })
		}
	})
}

func TestRoleTransitionsAreCountedOnBothNodes(t *testing.T) {
	t.Parallel()
	nodes := hosttest.NewCluster(t, 2, func(o *replication.Options) {
		o.FailureTimeout, o.FailbackDelay = 20*time.Second, time.Hour
	})
	for _, n := range nodes {
		n.Start()
	}
	first, second := nodes[0], nodes[1]
	hosttest.AwaitSettled(t, first, second)
	began := first.Node.Status().Since
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if _, err := first.Node.Handoff(ctx, replication.HandoffRequest{Keep: time.Hour}); err != nil {
		t.Fatal(err)
	}
	hosttest.AwaitSettled(t, second, first)
	given := first.Node.Status()
	if m := given.Moves; m.Handoffs.Count != 1 || m.Handoffs.Total <= 0 || m.FailedHandoffs != 0 || !given.Since.After(began) {
		t.Errorf("old active node: got %+v, want one handoff", given)
	}
	if m := second.Node.Status().Moves; m.Takeovers.Count != 1 || m.Takeovers.Total <= 0 || m.Failovers.Count != 0 {
		t.Errorf("new active node: got %+v, want one takeover", m)
	}
	second.Kill()
	hosttest.AwaitSettled(t, first)
	if m := first.Node.Status().Moves; m.Failovers.Count != 1 || m.Failovers.Total <= 0 || m.Handoffs.Count != 1 {
		t.Errorf("got %+v, want one failover and one handoff", m)
	}
}
