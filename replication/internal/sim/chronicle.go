package sim

import (
	"math"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/spans"
	"github.com/caddylock/caddylock/lockcore"
)

// chronicle is the truth against which the nodes' histories are checked: when each holder and waiter was
// in the tables of an active node, in virtual time.
type chronicle struct {
	// stays has the holders and waiters of each key, and the waiters of each pool under its name.
	stays map[string][]*stay
	// requests has the times at which a waiter was sent or resent, by key or pool.
	requests map[string][]time.Duration
	// grants are the times at which any node granted a lock.
	grants []time.Duration
	// reigns has the times for which each process was active.
	reigns []*spans.Span
	// stepDowns are the ends of the terms of a quorum's leaders.
	stepDowns []stepDown
	// revivals are the times in which a holder was missing from all tables, before it came back.
	revivals []spans.Span
	// clocksDiffer is set once a node's clocks have left virtual time.
	clocksDiffer bool
}

// stay is the time of one holder or waiter. If a failover undoes its end, it lasts until its last end.
type stay struct {
	spans.Span
	client string
	tag    uint64
	// token is 0 for a waiter.
	token uint64
	// limits has the changes of its limit, oldest first.
	limits []limitChange
	// in has the processes whose tables have it.
	in []*process
	// parkedIn is the process that had it when it ceased to be active.
	parkedIn *process
	// evicted marks a holder that a merge has removed from a table.
	evicted bool
}

// isUntagged reports whether s is a waiter that is never resent. A client can have several for one key.
func (s *stay) isUntagged() bool { return s.token == 0 && s.tag == 0 }

type limitChange struct {
	since time.Duration
	limit lockcore.Limit
}

// limitAt returns the strictest limit that the tables had for s at some time.
func (s *stay) limitAt(at time.Duration) lockcore.Limit {
	for _, change := range slices.Backward(s.limits) {
		if change.since <= at {
			return change.limit
		}
	}
	return lockcore.Unlimited
}

const ongoing = time.Duration(math.MaxInt64 / 2)

func newChronicle() chronicle {
	return chronicle{stays: map[string][]*stay{}, requests: map[string][]time.Duration{}}
}

// clientOf names a client by its ID, or else by its connection.
func clientOf(id, addr string) string {
	if id == "" {
		return addr
	}
	return id
}

// find returns the latest stay of an acquire, or nil.
func (c *chronicle) find(key string, owner *lockcore.Owner, tag, token uint64) *stay {
	for _, s := range slices.Backward(c.stays[key]) {
		if s.token != token || (s.isUntagged() && len(s.in) == 0) {
			continue
		}
		if token != 0 || (s.tag == tag && s.client == clientOf(owner.Client, owner.Addr)) {
			return s
		}
	}
	return nil
}

func (c *chronicle) enter(p *process, key string, owner *lockcore.Owner, tag, token uint64, limit lockcore.Limit) {
	s := c.find(key, owner, tag, token)
	if s == nil || s.isUntagged() {
		s = &stay{Span: spans.Span{From: p.host.w.now}, client: clientOf(owner.Client, owner.Addr), tag: tag, token: token}
		c.stays[key] = append(c.stays[key], s)
	}
	if s.token != 0 && s.Until != 0 && s.Until != ongoing {
		c.revivals = append(c.revivals, spans.Span{From: s.Until, Until: p.host.w.now})
	}
	s.Until = ongoing
	if len(s.in) == 0 || limit < s.limitAt(p.host.w.now) {
		s.limits = append(s.limits, limitChange{p.host.w.now, limit})
	}
	if !slices.Contains(s.in, p) {
		s.in = append(s.in, p)
	}
}

// resume enters a waiter of a node that has become active. One without a tag has stayed in that node's table.
func (c *chronicle) resume(p *process, a *lockcore.Waiting) {
	for _, s := range slices.Backward(c.stays[string(a.Key)]) {
		if a.Tag == 0 && s.isUntagged() && s.parkedIn == p && s.client == clientOf(a.Owner.Client, a.Owner.Addr) {
			s.Until, s.in, s.parkedIn = ongoing, []*process{p}, nil
			return
		}
	}
	c.enter(p, string(a.Key), a.Owner, a.Tag, 0, a.Limit)
}

// leave does nothing for a nil stay.
func (s *stay) leave(p *process) {
	if s == nil {
		return
	}
	s.in = slices.DeleteFunc(s.in, func(other *process) bool { return other == p })
	if len(s.in) == 0 {
		s.Until = p.host.w.now
	}
}

// evict is leave for the loser of a merge. A loser from the other copy has ended when that node stepped down.
func (s *stay) evict(p *process) {
	if s != nil && slices.Contains(s.in, p) {
		s.evicted = true
		s.leave(p)
	}
}

// evictTwins ends the other grants of an acquire that both sides of a partition have granted. A merge
// replaces them without a conflict.
func (c *chronicle) evictTwins(p *process, merged *lockcore.Effect) {
	for _, s := range c.stays[string(merged.Key)] {
		sameAcquire := s.tag != 0 && s.tag == merged.Acquire && s.client == merged.Owner.Client
		if sameAcquire && s.token != 0 && s.token != merged.Token && slices.Contains(s.in, p) {
			s.evict(p)
		}
	}
}

// evictedHolds returns the times of those holders of the keys that a merge has removed.
func (c *chronicle) evictedHolds(keys []string) (holds []spans.Span) {
	for _, key := range keys {
		for _, s := range c.stays[key] {
			if s.evicted {
				holds = append(holds, s.Span)
			}
		}
	}
	return holds
}

// note follows one decision.
func (c *chronicle) note(p *process, e *lockcore.Effect) {
	if e.Echo || (e.Kind == lockcore.TimedOut && !e.Waited) {
		return
	}
	if w := p.host.w; w.tracing && w.plan.pools && isBulk(e.Key) && e.Owner != nil {
		w.tracef("%s decides: %s %s token %d, %s, limit %d", p.host.name, effectNames[e.Kind], e.Key, e.Token, e.Owner.Client, e.Limit)
	}
	switch key := string(e.Key); e.Kind {
	case lockcore.Queued:
		c.requests[key] = append(c.requests[key], p.host.w.now)
		c.enter(p, key, e.Owner, e.Acquire, 0, e.Limit)
	case lockcore.Granted:
		if e.Age > 0 {
			c.find(key, e.Owner, e.Acquire, 0).leave(p)
		}
		c.enter(p, key, e.Owner, e.Acquire, e.Token, e.Limit)
		if p.merging == 0 {
			c.grants = append(c.grants, p.host.w.now)
		} else {
			c.evictTwins(p, e)
		}
	case lockcore.Conflicted:
		c.find(key, e.Lost.Owner, 0, e.Lost.Token).evict(p)
	case lockcore.Evicted:
		c.find(key, e.Owner, e.Acquire, e.Token).evict(p)
	case lockcore.Released, lockcore.Expired:
		c.find(key, e.Owner, e.Acquire, e.Token).leave(p)
	case lockcore.TimedOut, lockcore.Withdrawn, lockcore.Abandoned:
		c.find(key, e.Owner, e.Acquire, 0).leave(p)
	}
}

// followRole takes over the tables of a node that has become active, and drops those of one that no longer is.
func (c *chronicle) followRole(p *process, active bool) {
	if active == (p.reign != nil) {
		if slices.ContainsFunc(c.stepDowns, func(s stepDown) bool { return s.reign == p.reign }) {
			c.followHolders(p)
		}
		return
	}
	if active {
		p.reign = &spans.Span{From: p.host.w.now, Until: ongoing}
		c.reigns = append(c.reigns, p.reign)
		p.node.Walk(
			func(h *lockcore.Held) { c.enter(p, string(h.Key), h.Owner, h.Tag, h.Token, h.Limit) },
			func(a *lockcore.Waiting) { c.resume(p, a) })
		return
	}

	p.reign.Until = p.host.w.now
	p.reign = nil
	for _, stays := range c.stays {
		for _, s := range stays {
			if slices.Contains(s.in, p) {
				s.leave(p)
				s.parkedIn = p
			}
		}
	}
}

// followHolders takes over the holders of a leader that is elected again within its reign. It has taken back
// its uncommitted decisions meanwhile, which causes no effect.
func (c *chronicle) followHolders(p *process) {
	held := map[*stay]bool{}
	p.node.Walk(func(h *lockcore.Held) {
		c.enter(p, string(h.Key), h.Owner, h.Tag, h.Token, h.Limit)
		held[c.find(string(h.Key), h.Owner, h.Tag, h.Token)] = true
	}, func(*lockcore.Waiting) {})

	for _, stays := range c.stays {
		for _, s := range stays {
			if s.token != 0 && !held[s] && slices.Contains(s.in, p) {
				s.leave(p)
			}
		}
	}
}

// endService forgets the grants of a node that has decided for less than a millisecond. The history rounds
// such a time away, so it does not interrupt an outage.
func (c *chronicle) endService(since, now time.Duration) {
	if now-since < time.Millisecond {
		c.grants = slices.DeleteFunc(c.grants, func(at time.Duration) bool { return at >= since })
	}
}

// undisputed returns the time before until in which one process alone has been active, and had every holder.
func (c *chronicle) undisputed(until time.Duration) spans.Set {
	var current, others []spans.Span
	for _, r := range c.reigns {
		if r.From <= until && until < r.Until {
			current = append(current, *r)
		} else {
			others = append(others, *r)
		}
	}
	if len(current) != 1 {
		return nil
	}
	return spans.Of(current...).Minus(others...).Minus(c.revivals...)
}

// stepDown is the end of a leader's term. Its reign goes on if it stays frozen until it is elected again.
type stepDown struct {
	reign *spans.Span
	at    time.Duration
}

// earlierTerms returns the part of a reign after which its leader has stepped down, and then made a record.
func (c *chronicle) earlierTerms(recorded time.Duration) (terms []spans.Span) {
	for _, s := range c.stepDowns {
		if s.at < recorded && recorded < s.reign.Until {
			terms = append(terms, spans.Span{From: s.reign.From, Until: s.at})
		}
	}
	return terms
}

// poolFollowed narrows undisputed for the record of a pool. A node learns the members from a waiter's request.
func (c *chronicle) poolFollowed(name string, recorded time.Duration) spans.Set {
	reign := c.undisputed(recorded)
	for _, at := range c.requests[name] {
		if len(reign) > 0 && at >= reign[0].From {
			return reign.Within(spans.Span{From: at, Until: recorded})
		}
	}
	return nil
}

// hasRoom reports whether a key's holders tolerated an acquire with this limit at some time.
func (c *chronicle) hasRoom(key string, limit lockcore.Limit, at time.Duration) bool {
	var count lockcore.Limit
	for _, s := range c.stays[key] {
		if s.token != 0 && s.From <= at && at < s.Until {
			count++
			limit = min(limit, s.limitAt(at))
		}
	}
	return count < max(1, limit)
}

// withoutRoom returns the time within a span in which fewer than take of the keys had room.
func (c *chronicle) withoutRoom(keys []string, limit lockcore.Limit, take int, within spans.Span) spans.Set {
	changes := []time.Duration{within.From, within.Until}
	for _, key := range keys {
		for _, s := range c.stays[key] {
			if s.token != 0 && s.From < within.Until && s.Until > within.From {
				changes = append(changes, min(s.Until, within.Until))
				for _, change := range s.limits {
					changes = append(changes, min(max(change.since, within.From), within.Until))
				}
			}
		}
	}
	slices.Sort(changes)

	var full []spans.Span
	for i, at := range changes[:len(changes)-1] {
		free := 0
		for _, key := range keys {
			if c.hasRoom(key, limit, at) {
				free++
			}
		}
		if free < take {
			full = append(full, spans.Span{From: at, Until: changes[i+1]})
		}
	}
	return spans.Of(full...)
}
