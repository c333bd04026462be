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

// Wait describes an acquire in the words of a queue, with its greatest cause as the blocker. It is zero for
// a hold.
func (r *Record) Wait() shards.Wait {
	if r.Kind > AlreadyRan && r.Kind != Deadlock {
		return shards.Wait{}
	}

	w := shards.Wait{Place: r.place, Wants: shards.Wants{Key: r.Key, Limit: r.Limit}}
	switch {
	case r.pool != nil:
		w.Wants, w.Blocker = r.pool.Wants, r.pool.Blocker
	case r.Parts != nil:
		w.Blocker, _ = r.greatestCause(r.Holders)
	case r.Behind != nil:
		w.Blocker = &shards.Blocker{Who: *r.Behind, Claim: shards.Wants{Key: r.Key}}
	case len(r.Holders) > 0:
		w.Blocker = r.blockerOf(new(slices.MaxFunc(r.Holders, func(a, b Hold) int { return cmp.Compare(a.For, b.For) })))
	}
	return w
}

func (r *Record) blockerOf(h *Hold) *shards.Blocker {
	b := &shards.Blocker{Who: h.Who, Claim: shards.Wants{Key: cmp.Or(h.Member, r.Key), Limit: h.Limit}, Age: h.For, Holders: 1}
	if h.Member == "" {
		b.Holders = max(1, r.HolderCount)
	}
	return b
}

// greatestCause returns the holder or waiter that delayed an acquire longest, or nil. during counts from the
// start of the wait.
func (r *Record) greatestCause(holds []Hold) (cause *shards.Blocker, during spans.Set) {
	cause, during = r.longestAhead()
	held := r.timeOf(func(p *Part) bool { return p.Reason == adminapi.PartHeld })
	for i := range holds {
		h := &holds[i]
		if delay := held.Within(lasting(h.For, h.Until.Sub(r.From()))); delay.Length() > during.Length() {
			cause, during = r.blockerOf(h), delay
		}
	}
	return cause, during
}

// longestAhead is like greatestCause for waiters alone.
func (r *Record) longestAhead() (ahead *shards.Blocker, during spans.Set) {
	for _, part := range r.Parts {
		if part.Ahead == nil {
			continue
		}
		delay := r.timeOf(func(p *Part) bool { return p.Ahead != nil && p.Ahead.Who == part.Ahead.Who })
		if delay.Length() > during.Length() {
			ahead, during = new(*part.Ahead), delay
		}
	}
	return ahead, during
}

func (r *Record) timeOf(selects func(*Part) bool) spans.Set {
	var selected []spans.Span
	for i := range r.Parts {
		if selects(&r.Parts[i]) {
			selected = append(selected, r.Parts[i].Span)
		}
	}
	return spans.Of(selected...)
}

// isAbout reports whether the record has this key, or is a wait for the pool with this name.
func (r *Record) isAbout(key string) bool {
	return r.Key == key || (r.pool != nil && r.pool.Wants.Key == key)
}

// isRemoval reports whether an operator has ended a wait.
func isRemoval(e *lockcore.Effect, cause *shards.Cause) bool {
	return e.Kind == lockcore.Withdrawn && cause.ForcedBy != nil
}

// outageDropped reports whether e ends a waiter whose client had no chance to return. A restarted node gives
// its waiters their grace period at once, even if it then takes no requests for much longer, as in a doubt.
func (h *History) outageDropped(e *lockcore.Effect) bool {
	if e.Kind != lockcore.Abandoned || e.Wait < minIdle {
		return false
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.env.Wall()
	left := now.Add(-e.Wait)
	return slices.ContainsFunc(h.coverage.Idle, func(idle Period) bool {
		return idle.From.Sub(left) < maxBrief && cmp.Or(idle.Until, now).Sub(left) >= minIdle
	})
}

// untilNow returns the end of an abandoned wait as if its client had stayed.
func untilNow(e lockcore.Effect) *lockcore.Effect {
	e.Age, e.Wait = e.Age+e.Wait, 0
	return &e
}

// openAccount adds to a record what only the effect that ends the acquire can tell.
func (o *observer) openAccount(r *Record, level int, e *lockcore.Effect, cause *shards.Cause) *account {
	h, now := o.history, o.now()
	a := &account{
		record: r, level: level, wants: o.shard.Wanted(e), waited: waitSpan(e, now),
		activeSince: time.Duration(h.activeSince.Load()), handover: h.handover(),
	}
	r.Until = r.Until.Add(a.waited.Until - now)
	if e.Take > 0 {
		r.pool = &shards.Wait{Wants: a.wants}
	}
	if r.Kind == TimedOut || r.Kind == Cancelled {
		r.place = o.shard.Table.PlaceByAge(o.shard.Time(), e.Key, e.Age+e.Wait)
	}
	if isRemoval(e, cause) {
		r.By = cause.ForcedBy.Name()
	}
	return a
}

// blockerBytes estimates the memory for a blocker, which may be nil.
func blockerBytes(b *shards.Blocker) int {
	if b == nil {
		return 0
	}
	return blockedBytes + len(b.Claim.Key) + textBytes(&b.Who)
}

// storedPart counts its times from the start of the wait.
type storedPart struct {
	From   time.Duration  `json:"from,omitempty"`
	Until  time.Duration  `json:"until"`
	Reason string         `json:"reason"`
	Ahead  *storedBlocker `json:"ahead,omitempty"`
}

// storedPoolWait is the wait for a pool in the history's file.
type storedPoolWait struct {
	storedWants
	Blocker *storedBlocker `json:"blocker,omitempty"`
}

type storedWants struct {
	Key   []byte         `json:"key"`
	Limit lockcore.Limit `json:"limit,omitempty"`
	Take  int            `json:"take,omitempty"`
}

func storeWants(w shards.Wants) storedWants { return storedWants{[]byte(w.Key), w.Limit, w.Take} }

func (s *storedWants) wants() shards.Wants {
	return shards.Wants{Key: string(s.Key), Limit: s.Limit, Take: s.Take}
}

type storedBlocker struct {
	Who storedOwner `json:"who"`
	storedWants
	Age     time.Duration `json:"age"`
	Holders int           `json:"holders,omitempty"`
	Free    int           `json:"free,omitempty"`
}

func storeBlocker(b *shards.Blocker) *storedBlocker {
	if b == nil {
		return nil
	}
	return &storedBlocker{*storeOwner(&b.Who), storeWants(b.Claim), b.Age, b.Holders, b.Free}
}

func (b *storedBlocker) blocker() *shards.Blocker {
	if b == nil {
		return nil
	}
	return &shards.Blocker{Who: *b.Who.owner(), Claim: b.wants(), Age: b.Age, Holders: b.Holders, Free: b.Free}
}

func storePoolWait(w *shards.Wait) *storedPoolWait {
	if w == nil {
		return nil
	}
	return &storedPoolWait{storeWants(w.Wants), storeBlocker(w.Blocker)}
}

func (s *storedPoolWait) wait() *shards.Wait {
	if s == nil {
		return nil
	}
	return &shards.Wait{Wants: s.wants(), Blocker: s.Blocker.blocker()}
}
