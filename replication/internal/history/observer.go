package history

import (
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/jobstate"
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
)

// observer turns one shard's decisions into records. The shard's mutex guards it.
type observer struct {
	history *History
	shard   *shards.Shard
	waits   recentWaits
	watches watches
	// decisions counts the calls of follow.
	decisions uint64
	// frequent counts towards maxFrequent.
	frequent int
	// lastRun is the token of the last run, because a client may resend its final renewal.
	lastRun uint64
	// lastReleased is the token of the last Released record, because NoteOutcome sees a release before Observe.
	lastReleased uint64
	// lastEnded has the token of the last hold that ended, for each monitored key.
	lastEnded map[string]uint64
}

// examine follows the effects of one decision. The table is already in the state after all of them.
func (o *observer) examine(effects []lockcore.Effect, cause *shards.Cause) {
	o.follow(effects, cause)

	long := o.history.longWait()
	for i := range effects {
		switch e := &effects[i]; e.Kind {
		case lockcore.Released, lockcore.Expired:
			o.holdEnded(e, cause)
		case lockcore.Kept:
			o.renewed(e, 0)
		case lockcore.Granted, lockcore.TimedOut, lockcore.Withdrawn, lockcore.Abandoned:
			kind, isLong := o.kindOfAcquire(e, long)
			onlyNoted := !isLong && e.Kind == lockcore.TimedOut && e.Owner.Note != ""
			if (isLong || onlyNoted || isRemoval(e, cause)) && endsWait(e, cause) {
				o.acquireEnded(kind, onlyNoted, effects, i, cause)
			}
		}
	}
}

// absorbHandover does the work of examine for a handover that needs no record, and reports whether it
// did. That is the usual case for a watched key with a long queue.
func (o *observer) absorbHandover(release, grant *lockcore.Effect) bool {
	w := o.watches.find(grant.Key)
	wasFull := !release.Limit.Shared() || release.Limit <= grant.Limit
	if w == nil || release.Final || !wasFull {
		return false
	}
	if grant.Age >= o.history.longWait() && !w.bursts[Granted].absorb(o.shard.Time(), grant.Age) {
		return false
	}

	now := o.now()
	*w.past.next() = pastHoldOf(release, now, EndReleased)
	w.addFill(fill{lasting(release.Age, now), lockcore.Unlimited}, o.history.handover())
	w.line.movedAt = now
	return true
}

// kindOfAcquire returns the kind of record for the end of an acquire. It also reports whether the wait was
// long, or else the hold that refused a try.
func (o *observer) kindOfAcquire(e *lockcore.Effect, long time.Duration) (Kind, bool) {
	switch {
	case e.Kind == lockcore.Granted:
		return Granted, e.Age >= long
	case e.Kind != lockcore.TimedOut:
		return Cancelled, e.Age >= long || (o.history.outageDropped(e) && e.Age+e.Wait >= long)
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
	switch isRun := o.isNewRun(e.Key, e.Token); {
	case end == EndForced:
		o.noteEnd(e, 0, false)
		o.recordHold(Forced, e, func(r *Record) { r.By = cause.ForcedBy.Name() })
	case end == EndExpired:
		o.noteEnd(e, jobstate.OutcomeExpired, true)
		o.recordHold(Expired, e, func(r *Record) {
			if r.Waiters = e.Waiters; e.By() != nil {
				r.ShortenedBy = new(e.By().Named())
			}
		})
	case e.Kind == lockcore.Released:
		o.released(e, isRun, ending{})
	}
}

// hasNote reports whether e releases a lock that has a note.
func hasNote(e *lockcore.Effect) bool { return e.Kind == lockcore.Released && e.Owner.Note != "" }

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
		hold := lockcore.Effect{Key: e.Key, Owner: h.Owner, Acquire: h.Tag, Token: h.Token, Limit: h.Limit, Age: h.Age}
		o.recordRun(&hold, ending{keptFor: e.Lease, outcome: outcome})
	}
}

func (o *observer) recordRun(e *lockcore.Effect, end ending) {
	o.noteEnd(e, end.outcome, !end.interrupted && !end.givenBack)
	if e.Token == o.lastRun {
		return
	}

	o.lastRun = e.Token
	kind := Run
	if end.outcome.Failed() {
		kind = FailedRun
	}
	o.recordHold(kind, e, end.complete)
}

func (o *observer) recordHold(kind Kind, e *lockcore.Effect, complete func(*Record)) {
	if r, level := o.newRecord(kind, e, false); r != nil {
		complete(r)
		o.history.keep(r, level)
	}
}

// acquireEnded records the end of an acquire. onlyNoted marks a refusal that would have no record without its
// note. A busy gateway has thousands, so they have limits of their own, count by program, and are not logged.
// Otherwise they would take the place of the long refusals of their key.
func (o *observer) acquireEnded(kind Kind, onlyNoted bool, effects []lockcore.Effect, i int, cause *shards.Cause) {
	e, now := &effects[i], o.shard.Time()
	dropped := o.history.outageDropped(e)
	if dropped {
		e = untilNow(*e)
	}

	w := o.watches.find(e.Key)
	if w != nil && !isRemoval(e, cause) {
		if b := w.burstFor(kind, onlyNoted); !b.takesNote(kind, e.Owner.Note) && b.absorb(now, e.Age) {
			return
		}
	}
	r, level := o.newRecord(kind, e, onlyNoted)
	if r == nil {
		return
	}
	r.unlogged = onlyNoted
	if dropped {
		r.Cause = adminapi.PartOutage
	}
	if w == nil {
		w = o.watches.add(e.Key)
	}
	if w != nil {
		w.burstFor(kind, onlyNoted).add(now, r)
	}

	h, a := o.history, o.openAccount(r, level, e, cause)
	if r.pool == nil {
		o.settleKey(a, effects, i, cause)
		h.keep(r, level)
	} else if !h.pools.postpone(a) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.archive.noteDropped(r.Until)
	}
}

// newRecord returns the record of an effect with its level, or nil if there are too many like it.
// See [crowd] for byProgram.
func (o *observer) newRecord(kind Kind, e *lockcore.Effect, byProgram bool) (r *Record, level int) {
	h := o.history
	mono, wall := h.env.Clock()
	h.mu.Lock()
	defer h.mu.Unlock()
	if level = h.crowd.count(lockcore.Instant(mono), kind, e, byProgram); level == levels-1 {
		if o.frequent++; o.frequent > maxFrequent {
			h.archive.noteDropped(wall)
			return nil, 0
		}
	}
	return &Record{Number: h.archive.nextNumber(wall), Kind: kind, Key: string(e.Key), Span: Span{e.Owner.Named(), e.Token, e.Limit, wall, e.Age}}, level
}
