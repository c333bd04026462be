package replication

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/replication/internal/priority/reconcile"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/test/nodetest"
)

// grantedElsewhere returns a lock that another node granted in a greater generation.
func grantedElsewhere(h *host) lockcore.Held {
	return lockcore.Held{
		Key: []byte("k"), Token: lockcore.Token(h.node.Status().Generation+2, 1, 1),
		Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour,
	}
}

// A holder from the other active node must be able to renew, and its key must not be granted again.
func TestClientsWaitForRivalGrants(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		other := withRival(t, h)
		generation := h.node.Status().Generation
		held := lockcore.Held{
			Key: []byte("k"), Token: lockcore.Token(generation-2, 1, 1), Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour,
		}

		holder, newcomer := h.connectAsync(), h.connectAsync()
		holder.send(fmt.Sprintf("K %d 60 k", held.Token), "P").expect(t, "P")
		newcomer.send("A 60 try k", "P").expect(t, "P")
		other.sendGrants(t, h, held)
		holder.expect(t, fmt.Sprintf("K %d k", held.Token))
		newcomer.expect(t, "T k")
	})
}

// The other active node may be gone again.
func TestWaitForRivalGrantsTimesOut(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	withRival(t, h)
	c := h.connect()
	c.Acquire("60", "k")
}

// A holder may switch to this node before the other node's grants arrive.
func TestLockReleasedBeforeMergeIsNotMerged(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	held := grantedElsewhere(h)
	h.connect().Expect(fmt.Sprintf("R %d k", held.Token), "E R not-held k")
	other.claimActive(t, h)
	other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	other.join(t, h.node)
	h.connect().Acquire("60", "k")
}

// A client that knows a lock's token must not end the lock by releasing another key that it has
// rights to.
func TestTombstoneAppliesOnlyToItsKey(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	h.options.Access = access.NewRules([]access.Grant{{Right: access.Acquire, Key: "mine"}}, nil)
	other := withPeer(t, h)
	held := grantedElsewhere(h)
	c := h.connect()
	c.Expect(fmt.Sprintf("R %d k", held.Token), "E R denied k")
	c.Expect(fmt.Sprintf("R %d mine", held.Token), "E R not-held mine")
	other.claimActive(t, h)
	other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	if lock, _, _ := h.node.Lock("k"); lock.Token != held.Token {
		t.Errorf("got lock %+v, want the other node's", lock)
	}
}

// After a partition a node still has locks that were released on the other side.
func TestRivalTombstoneReleasesLock(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	holder, next := h.connect(), h.connect()
	token := parseToken(t, holder.Acquire("60", "k"))
	next.Send("A 60 60 k")
	next.Expect("P", "P")
	other.claimActive(t, h)
	other.sendControl(t, reconcile.Message{Released: []reconcile.Tombstone{{Token: token, Key: []byte("k")}, {Token: token, Key: []byte("unknown")}}})
	other.join(t, h.node)
	if got := parseToken(t, nodetest.TokenOf(t, next.ReceiveReply())); got <= token {
		t.Errorf("got token %d, want more than %d", got, token)
	}
}

func TestKeyRegrantedByRivalKeepsNewHolder(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	token := parseToken(t, h.connect().Acquire("60", "k"))
	next := h.connect()
	next.Send("A 60 1 k")
	next.Expect("P", "P")
	granted := grantedElsewhere(h)
	other.claimActive(t, h)
	other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &granted))
	other.sendControl(t, reconcile.Message{Released: []reconcile.Tombstone{{Token: token, Key: []byte("k")}}})
	other.join(t, h.node)
	if got := next.ReceiveReply(); got != "T k" {
		t.Errorf("waiter: got %q, want T", got)
	}
}

// sendPostponedGrant sends a grant while the node cannot decide, so that it waits for the next tick.
// It needs a bubble.
func (p *fakePeer) sendPostponedGrant(t *testing.T, h *host, held *lockcore.Held) {
	t.Helper()
	synctest.Wait()
	h.node.state.Set(service.Status{Mode: service.Frozen})
	p.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, held))
	h.node.state.Set(service.Status{Mode: service.Deciding})
}

// While the node cannot decide, it postpones grants and tombstones and keeps their order.
func TestPostponedTombstonesApplyAfterGrants(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		other := withPeer(t, h)
		token := parseToken(t, h.connect().Acquire("60", "k"))
		granted := grantedElsewhere(h)
		other.claimActive(t, h)
		other.sendPostponedGrant(t, h, &granted)
		other.sendControl(t, reconcile.Message{Released: []reconcile.Tombstone{{Token: token, Key: []byte("k")}}})
		if lock, _, _ := h.node.Lock("k"); lock.Token != token {
			t.Errorf("got lock %+v, want the old one until the merge", lock)
		}
		time.Sleep(2 * h.options.Heartbeat)
		if lock, _, _ := h.node.Lock("k"); lock.Token != granted.Token {
			t.Errorf("got lock %+v, want the other node's", lock)
		}
	})
}

// The other node missed the release and sends the lock as held.
func TestLockReleasedDuringPartitionIsNotMerged(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	c := h.connect()
	token := parseToken(t, c.Acquire("60", "k"))
	other.catchUp(t, h.node)
	other.events.Down(other, nil)
	c.Expect(fmt.Sprintf("R %d k", token), fmt.Sprintf("R %d k", token))
	other.events.Up(other)
	other.claimActive(t, h)
	held := lockcore.Held{Key: []byte("k"), Token: token, Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour}
	other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
	other.join(t, h.node)
	h.connect().Acquire("60", "k")
}

// Otherwise a stop right after a partition heals would lose this node's grants.
func TestShutdownWaitsUntilGrantsAreMerged(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	other.events.Down(other, nil)
	settings := h.settings()
	settings.Cluster = clusterOf(peerAddr, selfAddr)
	h.node.Reconfigure(settings)
	other.lead(t, h)
	h.node.BeginShutdown()
	if !h.node.Leaving() {
		t.Error("the shutdown does not wait for the merge")
	}
	other.send(t, oplog.AppendBegin(nil, oplog.BeginFrame{ID: 1, Generation: leaderGeneration, Resume: true}))
	if h.node.Leaving() {
		t.Error("the shutdown still waits after the merge")
	}
}

// An operator may remove the peer as soon as the partition heals.
func TestGrantsOfRemovedPeerAreMerged(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		other := withPeer(t, h)
		granted := grantedElsewhere(h)
		other.claimActive(t, h)
		other.sendPostponedGrant(t, h, &granted)
		settings := h.settings()
		settings.Cluster = clusterOf(selfAddr, "another:7301")
		h.node.Reconfigure(settings)
		time.Sleep(2 * h.options.Heartbeat)
		if lock, _, _ := h.node.Lock("k"); lock.Token != granted.Token {
			t.Errorf("got lock %+v, want the other node's", lock)
		}
	})
}

func TestHealingDelaysClientsOnlyWhileItLasts(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *host, *fakePeer){
		"the grants arrive": func(t *testing.T, h *host, p *fakePeer) { p.sendGrants(t, h) },
		"the link breaks":   func(_ *testing.T, _ *host, p *fakePeer) { p.disconnect() },
		"it times out":      func(*testing.T, *host, *fakePeer) { time.Sleep(priority.MaxHealing) },
	} {
		bubbleRun(t, name, func(t *testing.T) {
			h := patientHost(t)
			other, c := withStandbys(t, h, peerAddr)[0], h.connectAsync()
			for range 3 {
				other.claimActive(t, h)
				c.send("Q k").expect(t)
				end(t, h, other)
				c.expect(t, "Q 0 ")
				other.disconnect()
				other.connect(t, h)
				time.Sleep(2 * priority.MaxHealing)
			}
		})
	}
}

func TestKillDuringHealingLeaksNothing(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		withStandbys(t, h, peerAddr)[0].claimActive(t, h)
		h.connectAsync().send("A 30 0 k", "Q k").expect(t)
		h.kill()
		h.checkIdle()
	})
}

func TestTombstoneAppliesToRivalOfSameGeneration(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		other, c := withStandbys(t, h, peerAddr)[0], h.connectAsync()
		theirs := grantedElsewhere(h)
		theirs.Token = lockcore.Token(h.node.Status().Generation, 1, 1)
		c.send(fmt.Sprintf("R %d k", theirs.Token)).expect(t, "E R not-held k")
		other.claimActive(t, h)
		other.sendGrants(t, h, theirs)
		c.acquire(t, "60", "k")
	})
}
