package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/spans"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// This file chooses the holders that the record of a wait names.

const (
	// maxRoutinePoolHolders replaces maxHolders for the holds of a pool at which waits are routine. A full list
	// would take most of each record, and those records fill the history.
	maxRoutinePoolHolders = 2
	// In a pool of more than largePool members, all waits count as routine. A full list would still be a small
	// sample there, and the levels, which count by member, would notice a flood late.
	largePool = 2 * maxHolders
)

// rankedHold is a hold with the time for which it kept the acquire out.
type rankedHold struct {
	*pastHold
	// member is set in a ranking of a whole pool.
	member string
	delay  time.Duration
}

// ranking keeps the holds with the longest delays, longest first. Of equal ones it keeps the first.
type ranking struct {
	holds []rankedHold
	size  int
}

func (r *ranking) add(h rankedHold) {
	place := len(r.holds)
	for place > 0 && r.holds[place-1].delay < h.delay {
		place--
	}
	if place < r.size {
		r.holds = slices.Insert(r.holds, place, h)
		r.holds = r.holds[:min(len(r.holds), r.size)]
	}
}

// listHolds names the holders that delayed the acquire most. held is the time in which they left no room.
func (a *account) listHolds(own *queue, held spans.Set) {
	r := a.record
	for _, m := range own.members {
		if m.key == r.Key {
			a.listHoldsOfKey(m, held)
		}
	}

	if r.pool != nil {
		a.listHoldsOfPool(own, held)
		r.pool.Blocker = a.poolBlocker(own)
	} else if ahead, _ := r.longestAhead(); ahead != nil {
		r.Behind = &ahead.Who
	}
}

// listHoldsOfKey also counts how many holds the key had at least during the wait.
func (a *account) listHoldsOfKey(ev *evidence, held spans.Set) {
	full := held.Within(ev.noRoom(a.wants.Limit)...)
	holds, count := ev.holdsSince(a.waited.From)
	greatest, earlier := ranking{size: maxHolders}, 0
	for i := range holds {
		h := &holds[i]
		if a.cameAfter(h) {
			count = 0 // It may include more holds that began after the wait.
			continue
		}
		earlier++
		greatest.add(rankedHold{pastHold: h, delay: full.Within(h.span()).Length()})
	}
	a.record.Holders = a.holdsIn(greatest)
	a.record.HolderCount = max(count, earlier)
}

func (a *account) listHoldsOfPool(own *queue, held spans.Set) {
	greatest := ranking{size: maxHolders}
	if a.level >= routineLevel || len(own.members) > largePool {
		greatest.size = maxRoutinePoolHolders
	}

	// A try has no time to divide. It names the oldest holds that left no room at its moment.
	isTry := a.record.Kind.isSkip()
	if isTry {
		held = spans.Of(lasting(time.Nanosecond, a.waited.Until))
	}

	for _, m := range own.members {
		full := held.Within(m.noRoom(a.wants.Limit)...)
		for i := range m.known {
			h := &m.known[i]
			delay := full.Within(h.span()).Length()
			if delay == 0 || a.cameAfter(h) {
				continue
			}
			if isTry {
				delay = a.waited.Until - h.span().From
			}
			greatest.add(rankedHold{h, m.key, delay})
		}
	}
	a.record.PoolHolders = a.holdsIn(greatest)
}

// cameAfter reports whether a hold began after the wait, or is the grant that ended it.
func (a *account) cameAfter(h *pastHold) bool {
	from := h.span().From
	if from >= a.waited.Until {
		return true
	}
	return a.record.pool != nil && from >= a.waited.Until-a.handover && h.owner.Named() == a.record.Who
}

// holdsIn returns the holds of a ranking as they were at the end of the wait, oldest first.
func (a *account) holdsIn(greatest ranking) (list []Hold) {
	list = slices.Grow(list, len(greatest.holds))
	for _, h := range greatest.holds {
		span, end := h.span(), h.end
		if span.Until > a.waited.Until && end != EndKept {
			end = EndHeld
		}
		span.Until = min(span.Until, a.waited.Until)

		until := a.record.Until.Add(span.Until - a.waited.Until)
		list = append(list, Hold{Span{h.owner.Named(), h.token, h.limit, until, span.Length()}, end, h.member})
	}
	slices.SortFunc(list, func(x, y Hold) int { return cmp.Compare(x.Token, y.Token) })
	return list
}

// poolBlocker returns the greatest cause of a wait for a pool, or nil. It counts the members that had room
// all the while.
func (a *account) poolBlocker(own *queue) *shards.Blocker {
	b, during := a.record.greatestCause(a.record.PoolHolders)
	if b == nil {
		return nil
	}
	for i := range during {
		during[i].From += a.waited.From
		during[i].Until += a.waited.From
	}
	for _, m := range own.members {
		if len(m.noRoom(a.wants.Limit).Within(during...)) == 0 {
			b.Free++
		}
	}
	return b
}
