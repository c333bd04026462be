package history

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/spans"
	"github.com/caddylock/caddylock/lockcore"
)

// maxAhead is how many of the waiters that are still queued can be named as a cause.
const maxAhead = 4

// evidence is a copy of a key's trace, together with what its table shows now.
type evidence struct {
	key string
	trace
	// current has the oldest holders, and holders counts all that were granted before this decision.
	current []pastHold
	holders int
	// known has the current holds, and the ended ones that the trace remembers.
	known []pastHold
	// full caches the results of noRoom.
	full map[lockcore.Limit]spans.Set
}

// evidenceOf reads the holders of a key whose tokens are less than below. The caller holds the shard's mutex.
func (o *observer) evidenceOf(key []byte, t *trace, below uint64) *evidence {
	at, now := o.shard.Time(), o.now()
	occupancy := o.shard.Table.Occupancy(at, key, below)

	ev := &evidence{key: string(key), trace: *t, holders: int(occupancy.Holders), full: make(map[lockcore.Limit]spans.Set)}
	ev.fills = append(slices.Clone(t.fills), fillOf(occupancy, now))
	ev.line.turns = slices.Clone(t.line.turns)
	for _, h := range o.shard.Table.Holders(at, key, min(ev.holders, maxHolders)) {
		hold := pastHold{owner: h.Owner, token: h.Token, limit: h.Limit, until: now, length: h.Age, end: EndHeld}
		if h.Final {
			hold.end = EndKept
		}
		ev.current = append(ev.current, hold)
	}
	ev.known, _ = ev.holdsSince(-lockcore.Forever)
	return ev
}

// withQueued returns the turns of a line, and one for each of the first waiters that are still queued. The
// caller holds the shard's mutex.
func (o *observer) withQueued(l line, key []byte) []turn {
	now := o.now()
	turns := slices.Clone(l.turns)
	for _, q := range o.shard.Table.Queue(o.shard.Time(), key, maxAhead) {
		t := turn{Span: lasting(q.Age, now), owner: q.Owner, queued: now - q.Age, limit: q.Limit, away: q.Away}
		t.From = max(t.From, l.movedAt)
		if q.Demand != nil {
			t.limit = q.Demand.Loosest()
			t.take = uint8(q.Demand.Take) //nolint:gosec // the protocol allows 128
		}
		turns = append(turns, t)
	}
	return turns
}

// holdsSince returns the known holds that lasted beyond a time, and how many there were at least.
func (ev *evidence) holdsSince(from time.Duration) (holds []pastHold, count int) {
	ended, count := ev.past.since(from)
	holds = slices.Clone(ev.current)
	for _, h := range ended {
		// A failover can undo the end of a hold, which must not count twice then.
		if slices.ContainsFunc(holds, func(other pastHold) bool { return other.token == h.token }) {
			count--
		} else {
			holds = append(holds, h)
		}
	}
	return holds, count + ev.holders
}

// noRoom returns the time in which the key's holders are known to have kept out an acquire with this limit.
func (ev *evidence) noRoom(limit lockcore.Limit) spans.Set {
	if full, cached := ev.full[limit]; cached {
		return full
	}

	known := make(spans.Holds)
	for _, h := range ev.known {
		known.Add(uint32(h.limit), h.span())
	}
	var filled []spans.Span
	for _, f := range ev.fills {
		if limit <= f.upTo {
			filled = append(filled, f.Span)
		}
	}
	ev.full[limit] = known.NoRoom(uint32(limit)).Plus(filled...)
	return ev.full[limit]
}

// queue is what is known of the queue for a key or a pool. A key is its own only member.
type queue struct {
	name    string
	members []*evidence
	// turns is a function, because it is costly and the holders explain most waits.
	turns func() []turn
	// full caches the results of noRoom, because all waits of a batch ask about the same earlier waiters.
	full map[demand]spans.Set
}

// demand is what an acquire needs of a queue's members.
type demand struct {
	limit lockcore.Limit
	take  int
}

func newQueue(name string, members []*evidence, turns func() []turn) *queue {
	return &queue{name, members, turns, make(map[demand]spans.Set)}
}

func (q *queue) isForKey() bool { return len(q.members) == 1 && q.members[0].key == q.name }

// noRoom returns the time in which fewer than take members had room for an acquire with this limit.
func (q *queue) noRoom(limit lockcore.Limit, take int) spans.Set {
	d := demand{limit, take}
	if full, cached := q.full[d]; cached {
		return full
	}

	var each []spans.Span
	for _, m := range q.members {
		each = append(each, m.noRoom(limit)...)
	}
	spare := max(0, len(q.members)-max(1, take))
	q.full[d] = spans.AtLeast(spare+1, each)
	return q.full[d]
}
