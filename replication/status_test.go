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

// behindAnother starts a node that follows an active one, which is not heard again for
// as long as the test wants.
func behindAnother(t *testing.T, h *host) *puppet {
	t.Helper()
	env := h.env()
	env.Options.Heartbeat, env.Options.FailureTimeout = time.Minute, time.Hour
	env.Cluster = clusterOf(there, here)
	other := startBeside(t, h, noLinks{}, env)
	other.events.Up(other)
	other.announces(t, oplog.Position{})
	other.says(t, oplog.AppendBegin(nil, oplog.BeginFrame{ID: 1, Generation: ofAnother, LogID: 7, Resume: true}))
	return other
}

// ofAnother is the generation of the other node's reign.
const ofAnother = 5

// announces has the peer say that it is active, and how far its log has got.
func (p *puppet) announces(t *testing.T, at oplog.Position) {
	t.Helper()
	p.says(t, oplog.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: ofAnother, Active: there, Peers: []string{there, here}, Candidate: true, Position: at,
	}}))
}

// decides has the peer send that many grants, the first of its log.
func (p *puppet) decides(t *testing.T, grants int) {
	t.Helper()
	frame := oplog.AppendEntriesHead(nil, ofAnother, 1)
	for i := range grants {
		frame = oplog.AppendEntry(frame, &oplog.Entry{
			Kind: oplog.Granted, Key: fmt.Appendf(nil, "k%d", i), Token: lockcore.Token(ofAnother, 0, uint64(i+1)),
			Owner: &lockcore.Owner{}, Lease: time.Hour, Remaining: time.Hour,
		})
	}
	p.says(t, frame)
}

func TestAStandbyKnowsWhatItLacksAndWhatIsLostWithTheActiveNode(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := behindAnother(t, h)
	other.decides(t, 5)
	other.announces(t, oplog.Position{Generation: ofAnother, Index: 7, LogID: 7})

	s := h.node.Status()
	active, this := s.Peers[0], s.Peers[1]
	if active.Address != there || active.This || active.Role != role.Active || !active.Linked || !active.Synced || active.Measured {
		t.Errorf("the active node is %+v", active)
	}
	if !this.This || this.Role != role.Standby || !this.Synced || !this.Measured || this.Missing != 2 || this.Behind <= 0 {
		t.Errorf("this node is %+v, and lacks 2 entries", this)
	}

	other.events.Down(other, errors.New("reset"))
	other.events.DialFailed(there, peer.Refused, syscall.ECONNREFUSED)
	eventually(t, "the node is active", h.node.Serving)
	s = h.node.Status()
	if m := s.Moves; m.Failovers.Count != 1 || m.Failovers.Total <= 0 || m.Unreceived != 2 || m.Takeovers.Count != 0 {
		t.Errorf("the failover is noted as %+v, with 2 entries lost", m)
	}
	if lost := s.Peers[0]; lost.Role != "" || lost.Linked || lost.Synced || lost.Trouble != syscall.ECONNREFUSED.Error() {
		t.Errorf("the node that was lost is %+v", lost)
	}
}

// A node that is taken out of the cluster is forgotten once it has ended.
func TestAFailoverFromANodeThatIsNoPeerAnyMore(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := behindAnother(t, h)
	other.decides(t, 5)
	other.announces(t, oplog.Position{Generation: ofAnother, Index: 7, LogID: 7})
	env := h.env()
	env.Options.Heartbeat, env.Options.FailureTimeout = 10*time.Millisecond, time.Hour
	env.Cluster = clusterOf(here, "elsewhere:7301")
	h.node.Reconfigure(env)
	other.events.Down(other, errors.New("reset"))
	other.events.DialFailed("elsewhere:7301", peer.Refused, syscall.ECONNREFUSED)
	other.events.DialFailed(there, peer.Refused, syscall.ECONNREFUSED)
	eventually(t, "the node is active", h.node.Serving)
	if m := h.node.Status().Moves; m.Failovers.Count != 1 || m.Unreceived != 2 {
		t.Errorf("the failover is noted as %+v, with 2 entries lost", m)
	}
}

func TestTheActiveNodeKnowsWhatAStandbyLacks(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.FailureTimeout = time.Hour
	other := withPeer(t, h)
	other.follows(t, h.node)
	standby := func() Peer { return h.node.Status().Peers[1] }
	if p := standby(); !p.Linked || !p.Synced || !p.Measured || p.Missing != 0 || p.Behind != 0 {
		t.Errorf("a standby that has everything is %+v", p)
	}
	h.phone().acquire("30", "k")
	if p := standby(); p.Missing != 1 || p.Behind <= 0 {
		t.Errorf("a standby that lacks a grant is %+v", p)
	}
	other.acknowledges(t, h.node)
	if p := standby(); p.Missing != 0 || p.Behind != 0 {
		t.Errorf("a standby that has caught up is %+v", p)
	}
}

// Under load there is always something under way. A copy that keeps up must not seem to
// fall behind more and more.
func TestTheLagOfACopyThatKeepsUpStaysSmall(t *testing.T) {
	t.Parallel()
	var g lag
	const second = lockcore.Instant(time.Second)
	for i := range uint64(100) {
		g.measure(lockcore.Instant(i)*second, 10*i, 10*i+10) // always 10 entries behind the end
	}
	if behind := (99 * second).Since(g.whole); behind > 2*time.Second {
		t.Errorf("a copy that lacks the last second is %s behind", behind)
	}
	for i := range uint64(100) {
		g.measure(lockcore.Instant(100+i)*second, 990, 1000+10*i)
	}
	if behind := (199 * second).Since(g.whole); behind < 100*time.Second {
		t.Errorf("a copy that has stood still for 100 seconds is %s behind", behind)
	}
}

func TestANodeAloneHasNoPeers(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	s := h.node.Status()
	if s.Role != role.Active || s.Since.IsZero() || s.Peers != nil || s.Moves != (Moves{}) {
		t.Errorf("a node alone is %+v", s)
	}
	if err := h.stop(); err != nil {
		t.Fatal(err)
	}
	if s := h.node.Status(); s.Role != "" {
		t.Errorf("a node that has ended is %+v", s)
	}
}

// A link that is up lives on with another secret, and is made anew only after a restart: too late
// to find out.
func TestAStatusTellsThatSecretsDiffer(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := behindAnother(t, h)
	trouble := func(secret string) string {
		beat := role.Heartbeat{Role: role.Active, Generation: ofAnother, Active: there, Peers: []string{there, here}}
		if secret != "" {
			beat.SecretMark = secretMark(secret, there, here)
		}
		other.says(t, oplog.AppendControl(nil, role.Message{Heartbeat: &beat}))
		return h.node.Status().Peers[0].Trouble
	}
	for _, secret := range []string{"", "another secret than that", clusterOf(there, here).Secrets[0]} {
		if got, differs := trouble(secret), secret == "another secret than that"; (got == secretDiffers) != differs {
			t.Errorf("with %q the trouble is %q", secret, got)
		}
	}
	if !h.warned("a peer proves a secret that this node does not know: after a restart they may not link again") {
		t.Errorf("the log only warns: %q", h.warnings())
	}
}

func TestAStandbyTellsWhatTheActiveNodeSaysOfWaitersAndOfNodesHeldOff(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := behindAnother(t, h)
	other.says(t, oplog.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Active, Generation: ofAnother, Active: there, Peers: []string{there, here},
		HeldOff: map[string]time.Duration{here: time.Hour}, Waiting: new(3),
	}}))
	s := h.node.Status()
	if left := s.Peers[1].HeldOff; left <= 59*time.Minute || left > time.Hour || s.Peers[0].HeldOff != 0 {
		t.Errorf("the nodes are %+v, and this one is held off for an hour", s.Peers)
	}
	if !s.IsCopy || s.Waiting == nil || *s.Waiting != 3 {
		t.Errorf("three acquires wait at the active node, and the standby tells of %v", s.Waiting)
	}
}

func TestAStatusTellsThatTheStorageCannotBeWritten(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		failure := func() string {
			time.Sleep(storageCheck)
			synctest.Wait()
			return h.node.Status().StorageError
		}
		if got := failure(); got != "" {
			t.Errorf("a storage that works fails with %q", got)
		}
		h.storage.breakAt("store", "generation", "fails")
		if got := failure(); got == "" {
			t.Error("a storage that fails is not noticed")
		}
		h.storage.repair()
		if got := failure(); got != "" {
			t.Errorf("a storage that works again fails with %q", got)
		}
	})
}
