package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/spans"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// maxParts is how many parts with a cause a record keeps. The time of shorter ones becomes unknown.
const maxParts = 24

// Part is a stretch of a wait that had one reason.
type Part struct {
	// Span counts from the start of the wait.
	spans.Span
	// Reason is a value of [adminapi.Part.Reason].
	Reason string
	// Ahead is the earlier waiter. It is nil for other reasons, and for many waiters in quick succession.
	Ahead *shards.Blocker
}

// account divides the time of one wait among its causes. It names a cause only for a time that the evidence
// proves, so a lack of evidence leaves time unknown and never moves it to another client.
type account struct {
	record *Record
	// level says how frequent such records are.
	level  int
	wants  shards.Wants
	waited spans.Span
	// activeSince is when this node began to decide. It has seen no hold end before.
	activeSince time.Duration
	// handover is the longest time that needs no cause of its own.
	handover time.Duration

	// open is the time that has no cause yet.
	open  spans.Set
	parts []Part
}

// settle completes the record. rivals returns the other queues that compete for members of own.
func (a *account) settle(own *queue, rivals func() []*queue) {
	whole := spans.Of(a.waited)
	held := own.noRoom(a.wants.Limit, a.wants.Take).Within(a.waited)
	if len(held) > 0 {
		held = whole.Minus(whole.Minus(held...).Over(a.handover)...)
	}
	for _, s := range held {
		a.parts = append(a.parts, Part{Span: s, Reason: adminapi.PartHeld})
	}

	a.open = whole.Minus(held...)
	if len(a.open) > 0 {
		a.blameWaiters(own, rivals())
	}
	a.listParts()
	a.listHolds(own, held)
}

// suspect is a waiter that went before the acquire.
type suspect struct {
	turn
	queue *queue
	// contested is the open time in which it wanted a key that had room for the acquire.
	contested spans.Set
}

// blameWaiters explains the time in which no holders are known to have been in the way.
func (a *account) blameWaiters(own *queue, rivals []*queue) {
	suspects := a.suspectsIn(own, a.open, true)
	for _, q := range rivals {
		if len(q.turns()) == 0 {
			continue
		}
		var room spans.Set
		for _, m := range q.members {
			if slices.Contains(own.members, m) {
				room = room.Plus(a.open.Minus(m.noRoom(a.wants.Limit)...)...)
			}
		}
		suspects = append(suspects, a.suspectsIn(q, room, false)...)
	}
	slices.SortStableFunc(suspects, func(x, y suspect) int { return cmp.Compare(x.queued, y.queued) })

	// A waiter that needed more than was free held up all behind it, as a writer does before readers.
	for _, away := range []bool{false, true} {
		for _, s := range suspects {
			if s.away == away && s.owner != nil && len(a.open) > 0 {
				stuck := s.queue.noRoom(s.limit, int(s.take))
				a.blame(&s, stuck.Within(spans.Span{From: s.queued, Until: s.Until}))
			}
		}
	}

	// Otherwise the first waiter was slow to take its turn, unless this node has missed a holder.
	seenFrom := a.activeSince
	for _, m := range own.members {
		seenFrom = max(seenFrom, m.blindUntil)
	}
	for _, s := range suspects {
		a.blame(&s, spans.Of(spans.Span{From: max(s.From, seenFrom), Until: s.Until}))
	}
}

func (a *account) suspectsIn(q *queue, contested spans.Set, isOwn bool) (suspects []suspect) {
	for _, t := range q.turns() {
		// The acquire of a pool has a turn for each member, and their times differ a little.
		isSelf := isOwn && t.owner != nil && t.owner.Named() == a.record.Who && a.waited.From-t.queued <= a.handover
		// A waiter for one member goes before every pool.
		goesFirst := t.owner == nil || t.queued < a.waited.From || (!isOwn && q.isForKey())
		if goesFirst && !isSelf {
			suspects = append(suspects, suspect{t, q, contested})
		}
	}
	return suspects
}

// blame gives a suspect the open time within during.
func (a *account) blame(s *suspect, during spans.Set) {
	during = during.Within(s.contested...).Within(a.open...)
	if a.waited.Length() > a.handover {
		during = during.Over(a.handover)
	}
	a.open = a.open.Minus(during...)

	for _, span := range during {
		part := Part{Span: span, Reason: adminapi.PartBehind}
		if s.owner != nil {
			claim := shards.Wants{Key: s.queue.name, Limit: s.limit, Take: int(s.take)}
			part.Ahead = &shards.Blocker{Who: s.owner.Named(), Claim: claim, Age: span.Until - s.queued}
		}
		a.parts = append(a.parts, part)
	}
}

// listParts gives the record parts that cover the whole wait, in order.
func (a *account) listParts() {
	for len(a.parts) > maxParts {
		i := shortest(a.parts)
		a.open = a.open.Plus(a.parts[i].Span)
		a.parts = slices.Delete(a.parts, i, i+1)
	}

	elsewhere := spans.Span{From: a.waited.From, Until: a.activeSince}
	for _, s := range a.open.Within(elsewhere) {
		a.parts = append(a.parts, Part{Span: s, Reason: adminapi.PartElsewhere})
	}
	for _, s := range a.open.Minus(elsewhere) {
		a.parts = append(a.parts, Part{Span: s, Reason: adminapi.PartUnknown})
	}

	slices.SortFunc(a.parts, func(x, y Part) int { return cmp.Compare(x.From, y.From) })
	a.record.Parts = slices.Grow(a.record.Parts, len(a.parts)) // Spare capacity would count against max_history.
	for _, p := range a.parts {
		p.From -= a.waited.From
		p.Until -= a.waited.From
		a.record.Parts = append(a.record.Parts, p)
	}
}

func noRivals() []*queue { return nil }

// settleKey completes the record of the acquire of a key that effects[i] ends.
func (o *observer) settleKey(a *account, effects []lockcore.Effect, i int, cause *shards.Cause) {
	key := effects[i].Key
	w := o.watchAt(effects, i, cause)
	ev := o.evidenceOf(key, &w.trace, o.heldBelow(&w.change))
	turns := func() []turn { return o.withQueued(w.line, key) }
	a.settle(newQueue(ev.key, []*evidence{ev}, turns), noRivals)

	if r := a.record; r.For == 0 { // An acquire that has not waited has no time to divide.
		if ahead, ok := o.shard.Table.WaiterAhead(o.shard.Time(), key, r.Limit); ok {
			r.Behind = new(ahead.Owner.Named())
		}
	}
}
