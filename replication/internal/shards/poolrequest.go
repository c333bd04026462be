package shards

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/campaign"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// PoolRequest is an acquire or a cancel of a pool. It takes a step in each shard that it concerns.
type PoolRequest struct {
	Now lockcore.Instant
	// Acquire is the acquire as it would wait, with the pool's name as its key.
	Acquire lockcore.Acquire
	Demand  *lockcore.Demand

	// Requester is the Conn of Acquire. Collector stands in for it at the members, and must answer only refusals.
	Requester, Collector Receiver
	// MayDecide is asked under each shard's mutex whether the request may still take effect.
	MayDecide func() bool

	// Recorded is set if a step has added entries to the recorder.
	Recorded bool
	// Interrupted is set if a step could not be decided, so that the request has no answer. It is safe to
	// repeat the request, which then finds the members that it has taken.
	Interrupted bool
}

// PoolResult is the outcome of an acquire. Requester has its answer, unless the acquire was granted or waits.
type PoolResult struct {
	// Grants are in the order of the demand's members.
	Grants  []wire.Grant
	Queued  bool
	Refusal lockcore.Refusal
}

// step commits one decision about a key. The deadlines that are due fire first.
func (ps *Pools) step(r *PoolRequest, key []byte, decide func(*lockcore.Table, lockcore.Instant) []lockcore.Effect) {
	s := ps.set.Of(key)
	at, mayDecide := s.Lock(r.Now)
	if r.Interrupted || !mayDecide || !r.MayDecide() {
		r.Interrupted = true
		s.Unlock()
		return
	}

	cause := Cause{Requester: r.Requester}
	if due := s.Table.Tick(at); len(due) > 0 {
		r.Recorded = s.Publish(due, cause) || r.Recorded
	}
	r.Recorded = s.Commit(decide(s.Table, at), cause) || r.Recorded
}

// Acquire grants all the members that an acquire needs, or none. A resent acquire gets those that it holds.
func (ps *Pools) Acquire(r *PoolRequest) PoolResult {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	a := &r.Acquire
	p := ps.use(r.Now, a.Key, r.Demand)

	var turn lockcore.Turn
	var removed bool
	p.shard.With(r.Now, func(t *lockcore.Table, at lockcore.Instant) {
		turn = t.TurnOf(at, a.Key, a.Owner, a.Tag)
		removed = t.WasRemoved(at, a)
	})
	if removed {
		return ps.refuse(r, lockcore.Removed)
	}
	turn.Demand = r.Demand

	result := ps.take(r, ps.candidates(p, &turn), turn.Waited)
	if result.Grants == nil && result.Refusal == 0 {
		return ps.await(r, p)
	}

	if turn.Queued != lockcore.Never {
		ps.Leave(r)
	}
	r.Interrupted = false // The acquire is decided. A waiter that could not leave ends with its offer.
	return result
}

// take acquires the first candidates that are still free, because a plain acquire may have been faster. If
// too few are, it gives back the new grants, of which no client has heard.
func (ps *Pools) take(r *PoolRequest, candidates []candidate, waited time.Duration) PoolResult {
	var grants, fresh []wire.Grant
	var refusal lockcore.Refusal
	for ; len(grants)+len(candidates) >= r.Demand.Take && refusal == 0; candidates = candidates[1:] {
		e := ps.takeMember(r, &r.Demand.Members[candidates[0].index], waited)
		grant := wire.Grant{Index: candidates[0].index, Token: e.Token}
		switch e.Kind {
		case lockcore.Granted:
			grants = append(grants, grant)
			fresh = append(fresh, grant)
		case lockcore.Regranted:
			grants = append(grants, grant)
		case lockcore.Refused:
			refusal = e.Refusal
		}

		if len(grants) == r.Demand.Take {
			slices.SortFunc(grants, func(a, b wire.Grant) int { return a.Index - b.Index })
			return PoolResult{Grants: grants}
		}
	}

	for _, g := range fresh {
		release := lockcore.Release{Conn: r.Collector, Token: g.Token, Key: r.Demand.Members[g.Index].Key}
		ps.step(r, release.Key, func(t *lockcore.Table, at lockcore.Instant) []lockcore.Effect { return t.Release(at, &release) })
	}
	return PoolResult{Refusal: refusal}
}

// takeMember returns the answer to the acquire of one member, or a zero effect if the member is not free.
func (ps *Pools) takeMember(r *PoolRequest, m *lockcore.Member, waited time.Duration) (answer lockcore.Effect) {
	a := lockcore.Acquire{
		Conn: r.Collector, Owner: r.Acquire.Owner, Tag: r.Acquire.Tag, Lease: r.Acquire.Lease,
		Key: m.Key, Limit: m.Limit,
	}
	ps.step(r, m.Key, func(t *lockcore.Table, at lockcore.Instant) []lockcore.Effect {
		switch vacancy := t.Vacancy(m, a.Owner, a.Tag); {
		case vacancy.Own:
			a.Limit = vacancy.OwnLimit
		case !vacancy.Free:
			return nil
		}

		effects := t.Acquire(at, &a)
		last := &effects[len(effects)-1]
		if last.Kind == lockcore.Granted {
			last.Age = waited
			last.Planned = campaign.IsCandidate(r.Acquire.Wait)
			last.Take = uint8(r.Demand.Take) //nolint:gosec // the protocol allows 128
			ps.set.Of(m.Key).noteGrant(m.Key, r.Acquire.Key, r.Demand)
		}
		answer = *last
		return effects
	})
	return answer
}

// await queues an acquire that cannot have its members now, or times it out.
func (ps *Pools) await(r *PoolRequest, p *pool) (result PoolResult) {
	a := r.Acquire
	if !isSatisfiable(r.Demand) {
		a.Wait = 0 // It would block the others for nothing.
		a.Bounded = false
	}

	if a.Wait > 0 && !ps.watch(p) {
		return ps.refuse(r, lockcore.TooManyWaiters)
	}

	ps.step(r, a.Key, func(t *lockcore.Table, at lockcore.Instant) []lockcore.Effect {
		effects := t.AwaitPool(at, &a, r.Demand)
		last := &effects[len(effects)-1]
		if last.Kind == lockcore.TimedOut { // The table refuses a try as if the pool's name were a key.
			last.Limit = r.Demand.Loosest()
			last.Take = uint8(r.Demand.Take) //nolint:gosec // the protocol allows 128
		}
		result = PoolResult{Queued: last.Kind == lockcore.Queued, Refusal: last.Refusal}
		return effects
	})
	return result
}

// refuse answers an acquire with a refusal that no table has made.
func (ps *Pools) refuse(r *PoolRequest, reason lockcore.Refusal) PoolResult {
	a := &r.Acquire
	ps.step(r, a.Key, func(*lockcore.Table, lockcore.Instant) []lockcore.Effect {
		return []lockcore.Effect{{Kind: lockcore.Refused, Op: lockcore.OpAcquire, Refusal: reason, Conn: a.Conn, Tag: a.Tag, Key: a.Key}}
	})
	return PoolResult{Refusal: reason}
}

func isSatisfiable(d *lockcore.Demand) bool {
	usable := 0
	for _, m := range d.Members {
		if !m.Excluded {
			usable++
		}
	}
	return usable >= d.Take
}

// Leave removes the waiter of an acquire that has been decided. It keeps the members that the acquire holds.
func (ps *Pools) Leave(r *PoolRequest) {
	a := &r.Acquire
	ps.step(r, a.Key, func(t *lockcore.Table, at lockcore.Instant) []lockcore.Effect {
		return t.LeavePool(at, a)
	})
}

// Cancel applies c, whose key is the pool's name, first to every member and then to the queue. Only that
// last step answers it.
func (ps *Pools) Cancel(r *PoolRequest, c *lockcore.Cancel) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, m := range r.Demand.Members {
		ps.step(r, m.Key, func(t *lockcore.Table, at lockcore.Instant) []lockcore.Effect {
			return t.Cancel(at, &lockcore.Cancel{Owner: c.Owner, Target: c.Target, Key: m.Key})
		})
	}
	ps.step(r, c.Key, func(t *lockcore.Table, at lockcore.Instant) []lockcore.Effect { return t.Cancel(at, c) })
}
