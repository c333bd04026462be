package priority_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/test/nodetest"
)

// A holder from the other active node must be able to renew, and its key must not be granted again.
func TestClientsWaitForRivalGrants(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		other := hosttest.WithRival(t, h)
		generation := h.Node.Status().Generation
		held := lockcore.Held{
			Key: []byte("k"), Token: lockcore.Token(generation-2, 1, 1), Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour,
		}

		holder, newcomer := h.ConnectAsync(), h.ConnectAsync()
		holder.Send(fmt.Sprintf("K %d 60 k", held.Token), "P").Expect(t, "P")
		newcomer.Send("A 60 try k", "P").Expect(t, "P")
		other.SendGrants(t, h, held)
		holder.Expect(t, fmt.Sprintf("K %d k", held.Token))
		newcomer.Expect(t, "T k")
	})
}

// The other active node may be gone again.
func TestWaitForRivalGrantsTimesOut(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	hosttest.WithRival(t, h)
	c := h.Connect()
	c.Acquire("60", "k")
}

// A holder may switch to this node before the other node's grants arrive.
func TestLockReleasedBeforeMergeIsNotMerged(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	other := hosttest.WithPeer(t, h)
	held := hosttest.GrantedElsewhere(h)
	h.Connect().Expect(fmt.Sprintf("R %d k", held.Token), "E R not-held k")
	other.ClaimActive(t, h)
	other.SendFrame(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	other.Join(t, h.Node)
	h.Connect().Acquire("60", "k")
}

// A client that knows a lock's token must not end the lock by releasing another key that it has
// rights to.
func TestTombstoneAppliesOnlyToItsKey(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	h.Options.Access = access.NewRules([]access.Grant{{Right: access.Acquire, Key: "mine"}}, nil)
	other := hosttest.WithPeer(t, h)
	held := hosttest.GrantedElsewhere(h)
	c := h.Connect()
	c.Expect(fmt.Sprintf("R %d k", held.Token), "E R denied k")
	c.Expect(fmt.Sprintf("R %d mine", held.Token), "E R not-held mine")
	other.ClaimActive(t, h)
	other.SendFrame(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	if lock, _, _ := h.Node.Lock("k"); lock.Token != held.Token {
		t.Errorf("got lock %+v, want the other node's", lock)
	}
}

// After a partition a node still has locks that were released on the other side.
func TestRivalTombstoneReleasesLock(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	other := hosttest.WithPeer(t, h)
	holder, next := h.Connect(), h.Connect()
	token := nodetest.ParseToken(t, holder.Acquire("60", "k"))
	next.Send("A 60 60 k")
	next.Expect("P", "P")
	other.ClaimActive(t, h)
	other.SendControl(t, engine.MergeMessage{Released: []engine.Tombstone{{Token: token, Key: []byte("k")}, {Token: token, Key: []byte("unknown")}}})
	other.Join(t, h.Node)
	if got := nodetest.ParseToken(t, nodetest.TokenOf(t, next.ReceiveReply())); got <= token {
		t.Errorf("got token %d, want more than %d", got, token)
	}
}

func TestKeyRegrantedByRivalKeepsNewHolder(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		other := hosttest.WithPeer(t, h)
		token := nodetest.ParseToken(t, h.Connect().Acquire("60", "k"))
		next := h.Connect()
		next.Send("A 60 1 k")
		next.Expect("P", "P")
		granted := hosttest.GrantedElsewhere(h)
		other.ClaimActive(t, h)
		other.SendFrame(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &granted))
		other.SendControl(t, engine.MergeMessage{Released: []engine.Tombstone{{Token: token, Key: []byte("k")}}})
		other.Join(t, h.Node)
		if got := next.ReceiveReply(); got != "T k" {
			t.Errorf("waiter: got %q, want T", got)
		}
	})
}

// sendPostponedGrant sends a grant while the node cannot decide, so that it waits for the next tick.
// It needs a bubble.
func sendPostponedGrant(p *hosttest.FakePeer, t *testing.T, h *hosttest.Host, held *lockcore.Held) {
	t.Helper()
	synctest.Wait()
	h.Node.Parts().State.Set(service.Status{Mode: service.Frozen})
	p.SendFrame(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, held))
	h.Node.Parts().State.Set(service.Status{Mode: service.Deciding})
}

// While the node cannot decide, it postpones grants and tombstones and keeps their order.
func TestPostponedTombstonesApplyAfterGrants(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		other := hosttest.WithPeer(t, h)
		token := nodetest.ParseToken(t, h.Connect().Acquire("60", "k"))
		granted := hosttest.GrantedElsewhere(h)
		other.ClaimActive(t, h)
		sendPostponedGrant(other, t, h, &granted)
		other.SendControl(t, engine.MergeMessage{Released: []engine.Tombstone{{Token: token, Key: []byte("k")}}})
		if lock, _, _ := h.Node.Lock("k"); lock.Token != token {
			t.Errorf("got lock %+v, want the old one until the merge", lock)
		}
		time.Sleep(2 * h.Options.Heartbeat)
		if lock, _, _ := h.Node.Lock("k"); lock.Token != granted.Token {
			t.Errorf("got lock %+v, want the other node's", lock)
		}
	})
}

// The other node missed the release and sends the lock as held.
func TestLockReleasedDuringPartitionIsNotMerged(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	other := hosttest.WithPeer(t, h)
	c := h.Connect()
	token := nodetest.ParseToken(t, c.Acquire("60", "k"))
	other.CatchUp(t, h.Node)
	other.Events.Down(other, nil)
	c.Expect(fmt.Sprintf("R %d k", token), fmt.Sprintf("R %d k", token))
	other.Events.Up(other)
	other.ClaimActive(t, h)
	held := lockcore.Held{Key: []byte("k"), Token: token, Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour}
	other.SendFrame(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	other.Join(t, h.Node)
	h.Connect().Acquire("60", "k")
}

// Otherwise a stop right after a partition heals would lose this node's grants.
func TestShutdownWaitsUntilGrantsAreMerged(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	other := hosttest.WithPeer(t, h)
	other.Events.Down(other, nil)
	settings := h.Settings()
	settings.Cluster = hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr)
	h.Node.Reconfigure(settings)
	other.Lead(t, h)
	h.Node.BeginShutdown()
	if !h.Node.Leaving() {
		t.Error("the shutdown does not wait for the merge")
	}
	other.SendFrame(t, oplog.AppendBegin(nil, oplog.BeginFrame{ID: 1, Generation: hosttest.LeaderGeneration, Resume: true}))
	if h.Node.Leaving() {
		t.Error("the shutdown still waits after the merge")
	}
}

// An operator may remove the peer as soon as the partition heals.
func TestGrantsOfRemovedPeerAreMerged(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		other := hosttest.WithPeer(t, h)
		granted := hosttest.GrantedElsewhere(h)
		other.ClaimActive(t, h)
		sendPostponedGrant(other, t, h, &granted)
		settings := h.Settings()
		settings.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, "another:7301")
		h.Node.Reconfigure(settings)
		time.Sleep(2 * h.Options.Heartbeat)
		if lock, _, _ := h.Node.Lock("k"); lock.Token != granted.Token {
			t.Errorf("got lock %+v, want the other node's", lock)
		}
	})
}

func TestHealingDelaysClientsOnlyWhileItLasts(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *hosttest.Host, *hosttest.FakePeer){
		"the grants arrive": func(t *testing.T, h *hosttest.Host, p *hosttest.FakePeer) { p.SendGrants(t, h) },
		"the link breaks":   func(_ *testing.T, _ *hosttest.Host, p *hosttest.FakePeer) { p.Disconnect() },
		"it times out":      func(*testing.T, *hosttest.Host, *hosttest.FakePeer) { time.Sleep(priority.MaxHealing) },
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := hosttest.PatientHost(t)
			other, c := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0], h.ConnectAsync()
			for range 3 {
				other.ClaimActive(t, h)
				c.Send("Q k").Expect(t)
				end(t, h, other)
				c.Expect(t, "Q 0 ")
				other.Disconnect()
				other.Connect(t, h)
				time.Sleep(2 * priority.MaxHealing)
			}
		})
	}
}

func TestKillDuringHealingLeaksNothing(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0].ClaimActive(t, h)
		h.ConnectAsync().Send("A 30 0 k", "Q k").Expect(t)
		h.Kill()
		h.CheckIdle()
	})
}

func TestTombstoneAppliesToRivalOfSameGeneration(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		other, c := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0], h.ConnectAsync()
		theirs := hosttest.GrantedElsewhere(h)
		theirs.Token = lockcore.Token(h.Node.Status().Generation, 1, 1)
		c.Send(fmt.Sprintf("R %d k", theirs.Token)).Expect(t, "E R not-held k")
		other.ClaimActive(t, h)
		other.SendGrants(t, h, theirs)
		c.Acquire(t, "60", "k")
	})
}
