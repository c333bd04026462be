package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/spans"
	"github.com/caddylock/caddylock/lockcore"
)

// This file has what a watch keeps of a key's past. All times are on the node's monotonic clock, because
// the time of a quorum's tables stands still without a leader.

// maxStretches bounds each list of stretches. The shortest one makes room, and its time becomes unknown.
const maxStretches = 24

// trace is the recent past of one key.
type trace struct {
	past  pastHolds
	fills []fill
	line  line
	// blindUntil is the end of the latest time for which fills may be incomplete.
	blindUntil time.Duration
}

// fill is a time in which the holders of a key kept out every acquire whose limit is at most upTo. It
// stays true after their names are forgotten.
type fill struct {
	spans.Span
	upTo lockcore.Limit
}

// fillOf returns the fill that holders have caused up to now. It is empty if there are none.
func fillOf(o lockcore.Occupancy, now time.Duration) fill {
	if o.Holders == 0 {
		return fill{}
	}
	f := fill{lasting(o.Age, now), lockcore.Limit(o.Holders)}
	if f.upTo >= o.Strictest {
		f.upTo = lockcore.Unlimited
	}
	return f
}

func lasting(age, until time.Duration) spans.Span { return spans.Span{From: until - age, Until: until} }

// addFill notes a fill that ends now. It continues an equal one that ended at most a handover before.
func (t *trace) addFill(f fill, handover time.Duration) {
	for i := range slices.Backward(t.fills) {
		if known := &t.fills[i]; known.upTo == f.upTo && f.From <= known.Until+handover {
			known.From = min(known.From, f.From)
			known.Until = max(known.Until, f.Until)
			return
		}
	}
	if len(t.fills) == maxStretches {
		i := shortest(t.fills)
		t.blindUntil = max(t.blindUntil, t.fills[i].Until)
		t.fills = slices.Delete(t.fills, i, i+1)
	}
	t.fills = append(t.fills, f)
}

func shortest[T interface{ Length() time.Duration }](list []T) (index int) {
	for i := range list {
		if list[i].Length() < list[index].Length() {
			index = i
		}
	}
	return index
}

func (t *trace) forgetBefore(at time.Duration) {
	t.past.forgetBefore(at)
	t.fills = slices.DeleteFunc(t.fills, func(f fill) bool { return f.Until <= at })
	t.line.forgetBefore(at)
}

// line has the waiters that have left from the front of a queue, in that order.
type line struct {
	turns []turn
	// movedAt is when the last of them left.
	movedAt time.Duration
}

// turn is the time for which a waiter was the first in its queue.
type turn struct {
	spans.Span
	// owner is nil for a series of waiters that were granted in quick succession.
	owner  *lockcore.Owner
	queued time.Duration
	limit  lockcore.Limit
	take   uint8
	// away marks a waiter without a connection, which others may have been allowed to pass.
	away bool
}

// leave notes the end of the first waiter, for which limit stands in the place of e.Limit.
func (l *line) leave(e *lockcore.Effect, limit lockcore.Limit, now, handover time.Duration) {
	waited := waitSpan(e, now)
	t := turn{Span: waited, owner: e.Owner, queued: waited.From, limit: limit, take: e.Take}
	t.From = max(t.From, l.movedAt)
	l.movedAt = max(l.movedAt, t.Until)

	last := len(l.turns) - 1
	switch {
	case t.Length() > handover:
		l.add(t)
	case e.Kind != lockcore.Granted:
	case last >= 0 && l.turns[last].owner == nil && t.From <= l.turns[last].Until+handover:
		l.turns[last].Until = max(l.turns[last].Until, t.Until)
	case t.Length() > 0:
		l.add(turn{Span: t.Span})
	}

	if now-waited.Until > handover {
		t.Span = spans.Span{From: waited.Until, Until: now}
		t.away = true
		l.add(t)
	}
}

// waitSpan returns the time of the wait that e ends. An abandoned one ended when its client left.
func waitSpan(e *lockcore.Effect, now time.Duration) spans.Span {
	if e.Kind == lockcore.Abandoned {
		now -= e.Wait
	}
	return lasting(e.Age, now)
}

func (l *line) add(t turn) {
	if len(l.turns) == maxStretches {
		i := shortest(l.turns)
		l.turns = slices.Delete(l.turns, i, i+1)
	}
	l.turns = append(l.turns, t)
}

func (l *line) forgetBefore(at time.Duration) {
	l.turns = slices.DeleteFunc(l.turns, func(t turn) bool { return t.Until <= at })
}

// pastHold is a hold of a watched key.
type pastHold struct {
	owner  *lockcore.Owner
	token  uint64
	limit  lockcore.Limit
	until  time.Duration
	length time.Duration
	end    End
	// number is the hold's place among the key's ended holds, from 1. Only the longest ones store it.
	number int
}

func pastHoldOf(e *lockcore.Effect, now time.Duration, end End) pastHold {
	return pastHold{owner: e.Owner, token: e.Token, limit: e.Limit, until: now, length: e.Age, end: end}
}

func (h *pastHold) span() spans.Span { return lasting(h.length, h.until) }

// pastHolds keeps the latest holds of a key, and the longest of those before them.
type pastHolds struct {
	count  int
	latest [maxHolders]pastHold
	// longest is sorted by length, longest first. Its unused places are zero.
	longest [maxHolders]pastHold
}

// next makes room for another hold, and returns its place.
func (p *pastHolds) next() *pastHold {
	p.count++
	oldest := &p.latest[p.count%maxHolders]
	if oldest.length > p.longest[maxHolders-1].length {
		oldest.number = p.count - maxHolders
		p.longest[maxHolders-1] = *oldest
		p.sort()
	}
	return oldest
}

func (p *pastHolds) sort() {
	slices.SortStableFunc(p.longest[:], func(a, b pastHold) int { return cmp.Compare(b.length, a.length) })
}

func (p *pastHolds) forgetBefore(at time.Duration) {
	for i := range p.longest {
		if p.longest[i].until <= at {
			p.longest[i] = pastHold{}
		}
	}
	p.sort()
}

// since returns the known holds that ended after an instant, and how many there were at least.
func (p *pastHolds) since(at time.Duration) (holds []pastHold, count int) {
	note := func(h pastHold, number int) {
		if number > 0 && h.until > at {
			holds, count = append(holds, h), max(count, p.count-number+1)
		}
	}
	for _, h := range p.longest {
		note(h, h.number)
	}
	for number := p.count; number > max(0, p.count-maxHolders); number-- {
		note(p.latest[number%maxHolders], number)
	}
	return holds, count
}
