package history

import (
	"bytes"
	"math"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// nearby is how many effects before and after the end of a wait are searched for a key without a watch.
const nearby = 512

// change sums up what one decision has done to the holders of a key. The observer sees the table only
// afterwards, and needs this to tell how full the key was before.
type change struct {
	ended lockcore.Occupancy
	// firstGrant is the smallest new token, or noGrant.
	firstGrant uint64
	raised     bool
}

const noGrant = math.MaxUint64

func noChange() change {
	return change{ended: lockcore.Occupancy{Strictest: lockcore.Unlimited, Age: lockcore.Forever}, firstGrant: noGrant}
}

func endsHold(e *lockcore.Effect) bool {
	return e.Kind == lockcore.Released || e.Kind == lockcore.Expired
}

// leavesQueue reports whether e ends an acquire that has waited.
func leavesQueue(e *lockcore.Effect, cause *shards.Cause) bool {
	switch e.Kind {
	case lockcore.Granted, lockcore.TimedOut, lockcore.Withdrawn, lockcore.Abandoned:
		return (e.Age > 0 || e.Kind == lockcore.Abandoned) && endsWait(e, cause)
	}
	return false
}

// follow adds a decision to the traces of the keys that have a watch or need one.
func (o *observer) follow(effects []lockcore.Effect, cause *shards.Cause) {
	o.decisions++
	var changed []*watch
	for i := range effects {
		e := &effects[i]
		leaves := leavesQueue(e, cause)
		if leaves && e.Take > 0 && o.wasFirst(e) {
			o.history.pools.leave(e, o.shard.Wanted(e), o.now(), o.history.handover())
		}
		if !leaves && !endsHold(e) && e.Kind != lockcore.Granted && e.Kind != lockcore.Raised {
			continue
		}

		w := o.watchIfAwaited(e.Key)
		if w == nil {
			continue
		}
		if w.decision != o.decisions {
			w.decision = o.decisions
			w.change = noChange()
			changed = append(changed, w)
		}
		o.note(w, e, cause)
	}
	for _, w := range changed {
		o.noteFill(w)
	}
}

// watchIfAwaited returns the watch of a key, and starts one if an acquire still waits. It may return nil.
func (o *observer) watchIfAwaited(key []byte) *watch {
	if w := o.watches.find(key); w != nil {
		return w
	}

	waiters := 0
	if o.shard.Table.Waiting() > 0 {
		_, _, waiters = o.shard.Table.Glance(o.shard.Time(), key)
	}
	if waiters == 0 && !o.shard.Pooled(key) {
		return nil
	}

	w := o.watches.add(key)
	if w == nil {
		o.watches.missedAt = o.now()
	}
	return w
}

// watchAt returns a watch of the key of effects[i] that includes this decision.
func (o *observer) watchAt(effects []lockcore.Effect, i int, cause *shards.Cause) *watch {
	key := effects[i].Key
	if w := o.watches.find(key); w != nil && w.decision == o.decisions {
		return w
	}

	w := o.watches.blank(key)
	for j := max(0, i-nearby); j < min(len(effects), i+nearby); j++ {
		if bytes.Equal(effects[j].Key, key) {
			o.note(w, &effects[j], cause)
		}
	}
	o.noteFill(w)
	return w
}

func (o *observer) note(w *watch, e *lockcore.Effect, cause *shards.Cause) {
	c := &w.change
	switch {
	case endsHold(e) && e.Token < c.firstGrant:
		*w.past.next() = pastHoldOf(e, o.now(), endOf(e, cause))
		c.ended = together(c.ended, lockcore.Occupancy{Holders: 1, Strictest: e.Limit, Age: e.Age})
	case e.Kind == lockcore.Granted:
		c.firstGrant = min(c.firstGrant, e.Token)
	case e.Kind == lockcore.Raised:
		c.raised = true
	}

	if cause.MergedToken != 0 { // A merge replaces holders without telling their times.
		w.blindUntil = o.now()
	}
	if e.Take == 0 && leavesQueue(e, cause) && o.wasFirst(e) {
		w.line.leave(e, e.Limit, o.now(), o.history.handover())
	}
}

// wasFirst reports whether no older waiter is in the line that e has left.
func (o *observer) wasFirst(e *lockcore.Effect) bool {
	if e.Kind == lockcore.Granted {
		return true
	}
	first, _ := o.shard.Table.FirstTurn(o.shard.Time(), e.Key)
	return first.Waited <= e.Age+e.Wait
}

// noteFill notes how full a key was just before the decision.
func (o *observer) noteFill(w *watch) {
	c := &w.change
	before := together(c.ended, o.shard.Table.Occupancy(o.shard.Time(), []byte(w.key), o.heldBelow(c)))
	if c.raised && c.firstGrant != noGrant {
		before.Strictest = lockcore.Exclusive // The old limit is gone, but it has kept a waiter out.
	}
	if before.Holders > 0 {
		w.addFill(fillOf(before, o.now()), o.history.handover())
	}
}

// heldBelow returns the token below which a key's holders are known to have held it until the decision.
//
// None is known before the node decides. A wait can time out while the node still merges its own locks into a
// stale copy, whose holder has ended long ago and is about to be replaced.
func (o *observer) heldBelow(c *change) uint64 {
	if o.history.activeSince.Load() == int64(lockcore.Never) {
		return 0
	}
	return c.firstGrant
}

func together(a, b lockcore.Occupancy) lockcore.Occupancy {
	return lockcore.Occupancy{Holders: a.Holders + b.Holders, Strictest: min(a.Strictest, b.Strictest), Age: min(a.Age, b.Age)}
}

// now returns the table's time on the node's monotonic clock.
func (o *observer) now() time.Duration { return time.Duration(o.shard.NodeTime()) }
