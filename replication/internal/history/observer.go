package history

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

const (
	// maxHolders is how many holds a record lists.
	maxHolders = 8
	// maxFrequent is how many records of the most crowded level a shard makes in a second. It keeps
	// a flood over many keys from slowing the shard down.
	maxFrequent = 16
	// nearby is how many effects before and after the end of a wait are searched for its holders.
	nearby = 512
)

// observer turns one shard's decisions into records. The shard's mutex guards it.
type observer struct {
	history *History
	shard   *shards.Shard
	waits   recentWaits
	watches watches
	// frequent counts towards maxFrequent.
	frequent int
	// lastRun is the token of the last run, because a client may resend its final renewal.
	lastRun uint64
	// lastEnded has the token of the last hold that ended, for each monitored key.
	lastEnded map[string]uint64
}

// examine follows the effects of one decision. The table is already in the state after all of them.
func (o *observer) examine(effects []lockcore.Effect, cause *shards.Cause) {
	long := o.history.longWait()
	for i := range effects {
		switch e := &effects[i]; e.Kind {
		case lockcore.Released, lockcore.Expired:
			o.holdEnded(e, cause)
		case lockcore.Kept:
			o.renewed(e, 0)
		case lockcore.Granted, lockcore.TimedOut, lockcore.Withdrawn, lockcore.Abandoned:
			if kind, ok := o.kindOfAcquire(e, long); (ok || isRemoval(e, cause)) && endsWait(e, cause) {
				o.acquireEnded(kind, effects, i, cause)
			}
		}
	}
}

// absorbHandover does the work of examine for a handover that needs no record, and reports whether it
// did. That is the usual case for a watched key with a long queue.
func (o *observer) absorbHandover(release, grant *lockcore.Effect) bool {
	w, now := o.watches.find(grant.Key), o.shard.Time()
	if w == nil || release.Final || grant.Age >= o.history.longWait() && !w.bursts[Granted].absorb(now, grant.Age) {
		return false
	}
	*w.past.next() = pastHoldOf(release, now, EndReleased)
	return true
}

// kindOfAcquire reports whether the end of an acquire deserves a record, and of which kind.
func (o *observer) kindOfAcquire(e *lockcore.Effect, long time.Duration) (Kind, bool) {
	switch {
	case e.Kind == lockcore.Granted:
		return Granted, e.Age >= long
	case e.Kind != lockcore.TimedOut:
		return Cancelled, e.Age >= long
	case e.Waited:
		return TimedOut, e.Age >= long
	}
	oldest, holders, _ := o.shard.Table.Glance(o.shard.Time(), e.Key)
	if holders == 1 && oldest.Final {
		return AlreadyRan, oldest.Age >= long
	}
	return Skipped, oldest.Age >= long
}

func (o *observer) holdEnded(e *lockcore.Effect, cause *shards.Cause) {
	end := endOf(e, cause)
	w := o.watches.find(e.Key)
	if w == nil && o.shard.Table.Waiting() > 0 {
		if _, _, waiters := o.shard.Table.Glance(o.shard.Time(), e.Key); waiters > 0 {
			w = o.watches.add(e.Key)
		}
	}
	if w == nil && o.shard.Pooled(e.Key) {
		w = o.watches.add(e.Key)
	}
	if w != nil {
		*w.past.next() = pastHoldOf(e, o.shard.Time(), end)
	}
	switch isRun := o.isNewRun(e.Key, e.Token); {
	case end == EndForced:
		o.noteEnd(e, 0)
		o.recordHold(Forced, e, func(r *Record) { r.By = cause.ForcedBy.Name() })
	case end == EndExpired:
		o.noteEnd(e, shards.OutcomeExpired)
		o.recordHold(Expired, e, func(r *Record) {
			if r.Waiters = e.Waiters; e.By() != nil {
				r.ShortenedBy = new(e.By().Named())
			}
		})
	case e.Final: // The run took longer than its at-least time.
		o.recordRun(e, 0, 0)
	case isRun && e.Kind == lockcore.Released:
		o.recordRun(e, 0, 0)
	}
}

func endOf(e *lockcore.Effect, cause *shards.Cause) End {
	switch {
	case e.Kind == lockcore.Expired && !e.Planned:
		return EndExpired
	case e.Kind == lockcore.Released && cause.ForcedBy != nil:
		return EndForced
	}
	return EndReleased
}

// renewed records a run when its holder says that it is done. Waiting for the expiry would lose the
// run's length, and the run itself if this node stops first.
func (o *observer) renewed(e *lockcore.Effect, outcome wire.Outcome) {
	if e.Conn == nil || !e.Final {
		return
	}
	for _, h := range o.shard.Table.HoldersAfter(o.shard.Time(), e.Key, e.Token-1, 1) {
		o.isNewRun(e.Key, h.Token)
		o.recordRun(&lockcore.Effect{Key: e.Key, Owner: h.Owner, Token: h.Token, Limit: h.Limit, Age: h.Age}, e.Lease, outcome)
	}
}

func (o *observer) recordRun(e *lockcore.Effect, keptFor time.Duration, outcome wire.Outcome) {
	o.noteEnd(e, outcome)
	if e.Token == o.lastRun {
		return
	}

	o.lastRun = e.Token
	kind := Run
	if outcome.Failed() {
		kind = FailedRun
	}
	o.recordHold(kind, e, func(r *Record) { r.KeptFor, r.Outcome = keptFor, outcome })
}

func (o *observer) recordHold(kind Kind, e *lockcore.Effect, complete func(*Record)) {
	if r, level := o.newRecord(kind, e); r != nil {
		complete(r)
		o.history.keep(r, level)
	}
}

func (o *observer) acquireEnded(kind Kind, effects []lockcore.Effect, i int, cause *shards.Cause) {
	e, now := &effects[i], o.shard.Time()
	w := o.watches.find(e.Key)
	if w != nil && !isRemoval(e, cause) && w.bursts[kind].absorb(now, e.Age) {
		w.noteEnd(kind, e.Owner, now)
		return
	}
	r, level := o.newRecord(kind, e)
	if r == nil {
		return
	}
	o.addHolders(r, w, effects, i, cause)
	o.addWait(r, e, cause)
	if w == nil {
		w = o.watches.add(e.Key)
	}
	if w != nil {
		w.bursts[kind].add(now, r)
		w.noteEnd(kind, e.Owner, now)
	}
	o.history.keep(r, level)
}

// newRecord returns the record of an effect with its level, or nil if there are too many like it.
func (o *observer) newRecord(kind Kind, e *lockcore.Effect) (r *Record, level int) {
	h := o.history
	mono, wall := h.env.Clock()
	h.mu.Lock()
	defer h.mu.Unlock()
	if level = h.crowd.count(lockcore.Instant(mono), kind, e); level == levels-1 {
		if o.frequent++; o.frequent > maxFrequent {
			h.archive.noteDropped(wall)
			return nil, 0
		}
	}
	return &Record{Kind: kind, Key: string(e.Key), Span: Span{e.Owner.Named(), e.Token, e.Limit, wall, e.Age}}, level
}

// addHolders names those who held the key during the acquire that effects[i] ends. w may be nil.
func (o *observer) addHolders(r *Record, w *watch, effects []lockcore.Effect, i int, cause *shards.Cause) {
	key, now := effects[i].Key, o.shard.Time()
	from := now.Add(-r.For)
	wall := r.Until
	if e := &effects[i]; e.Kind == lockcore.Abandoned { // Its client left a grace period ago.
		from, r.Until = from.Add(-e.Wait), wall.Add(-e.Wait)
	}
	var holds []pastHold
	if w != nil {
		holds, r.HolderCount = w.past.since(from)
	}
	// A hold that ended in this decision is neither in the table nor certain to be in the watch.
	for j := max(0, i-nearby); j < min(len(effects), i+nearby) && !r.Kind.isSkip(); j++ {
		e := &effects[j]
		ended := (e.Kind == lockcore.Released || e.Kind == lockcore.Expired) && bytes.Equal(e.Key, key)
		if ended && !slices.ContainsFunc(holds, func(h pastHold) bool { return h.token == e.Token }) {
			holds = append(holds, pastHoldOf(e, now, endOf(e, cause)))
		}
	}
	r.Behind = o.waiterAhead(r, w, key, from, holds)
	current, count := o.currentHolds(key, effects)
	r.HolderCount = max(r.HolderCount, len(holds)) + count
	r.Holders = listHolds(append(holds, current...), from, now, wall)
}

// waiterAhead returns the waiter that kept a shared acquire from a key with room for it, or nil. The
// acquire began at from, and ended has the holds that ended since. w may be nil.
func (o *observer) waiterAhead(r *Record, w *watch, key []byte, from lockcore.Instant, ended []pastHold) *lockcore.Owner {
	now := o.shard.Time()
	if r.Kind != Granted {
		if ahead, ok := o.shard.Table.WaiterAhead(now, key, r.Limit); ok && ahead.Age >= now.Since(from) {
			return new(ahead.Owner.Named())
		}
		return nil
	}
	// A grant that no end of a hold explains came because the waiter ahead gave up.
	if !r.Limit.Shared() || w == nil || w.quitter == nil || w.quit <= from || slices.ContainsFunc(ended, func(h pastHold) bool { return h.until >= w.quit }) {
		return nil
	}
	return new(w.quitter.Named())
}

// currentHolds returns the oldest holds of a key that began before now, and how many there are.
func (o *observer) currentHolds(key []byte, effects []lockcore.Effect) (holds []pastHold, count int) {
	now := o.shard.Time()
	for _, h := range o.shard.Table.Holders(now, key, maxHolders) {
		end := EndHeld
		if h.Final {
			end = EndKept
		}
		if h.Age > 0 {
			holds = append(holds, pastHold{owner: h.Owner, token: h.Token, limit: h.Limit, until: now, length: h.Age, end: end})
		}
	}
	if len(holds) < maxHolders {
		return holds, len(holds)
	}
	_, count, _ = o.shard.Table.Glance(now, key)
	for i := range effects {
		if e := &effects[i]; e.Kind == lockcore.Granted && !e.Echo && bytes.Equal(e.Key, key) {
			count--
		}
	}
	return holds, max(count, len(holds))
}

// listHolds returns the holds that overlap most with the time since from, oldest first. wall is the
// wall time at now.
func listHolds(holds []pastHold, from, now lockcore.Instant, wall time.Time) []Hold {
	overlap := func(h pastHold) time.Duration { return min(h.length, h.until.Since(from)) }
	slices.SortStableFunc(holds, func(a, b pastHold) int { return cmp.Compare(overlap(b), overlap(a)) })
	holds = holds[:min(len(holds), maxHolders)]
	slices.SortFunc(holds, func(a, b pastHold) int { return cmp.Compare(a.token, b.token) })
	list := make([]Hold, len(holds))
	for i, h := range holds {
		list[i] = Hold{Span{h.owner.Named(), h.token, h.limit, wall.Add(-now.Since(h.until)), h.length}, h.end}
	}
	return list
}
