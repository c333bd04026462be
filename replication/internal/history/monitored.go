package history

import (
	"maps"

	"github.com/caddylock/caddylock/internal/jobstate"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Package jobstate says which holds are runs, and the observer tells it of each end at once. The record of a
// brief run is taken from the table afterwards, so that a busy key makes few records. That leaves out detached
// jobs, because each of their releases decides what the next expiry means.

// isDetachedRun reports whether e is about a detached hold of a monitored key.
func (o *observer) isDetachedRun(e *lockcore.Effect) bool {
	return o.shard.Monitors(e.Key) && isDetached(e)
}

// isNewRun notes the end of a hold. It reports whether the key is monitored and the end is news.
func (o *observer) isNewRun(key []byte, token uint64) bool {
	if !o.shard.Monitors(key) || o.lastEnded[string(key)] == token {
		return false
	}
	if o.lastEnded == nil {
		o.lastEnded = make(map[string]uint64)
	}
	o.lastEnded[string(key)] = token
	return true
}

// collectBriefRuns records the last hold of each monitored key, if it has ended unobserved.
func (h *History) collectBriefRuns() {
	if h.shards.LastGrants.IsEmpty() {
		return
	}
	for i := range h.observers {
		o := &h.observers[i]
		o.shard.Replay(func(t *lockcore.Table) {
			t.TakeDecided(max(o.shard.Time(), h.shards.Time(h.env.Now())), o.takeGrant)
			maps.DeleteFunc(o.lastEnded, func(key string, _ uint64) bool { return !o.shard.Monitors([]byte(key)) })
		})
	}
}

// takeGrant reports whether a grant is dealt with. It is not while it can still end as a brief hold.
func (o *observer) takeGrant(grant lockcore.Held, held bool) bool {
	if held {
		return !o.history.Brief(grant.Age)
	}
	if o.isNewRun(grant.Key, grant.Token) {
		e := lockcore.Effect{Key: grant.Key, Owner: grant.Owner, Token: grant.Token, Limit: grant.Limit}
		o.recordHold(Run, &e, func(r *Record) { r.Until = r.Until.Add(-grant.Age) })
	}
	return true
}

// NoteOutcome records the hold that r ends, with what r says about that end. The caller holds the shard's
// mutex, and has not yet passed the effects to Observe, which then leaves the hold out.
func (h *History) NoteOutcome(shard int, r *wire.Request, effects []lockcore.Effect) {
	o := &h.observers[shard]
	for i := range effects {
		e := &effects[i]
		if e.Token != r.Token {
			continue
		}

		switch {
		case e.Kind == lockcore.Kept:
			o.renewed(e, r.Outcome)
		case e.Kind == lockcore.Released && r.Outcome == wire.OutcomeUnstarted:
			o.noteUnstarted(e)
		case e.Kind == lockcore.Released:
			o.released(e, o.isNewRun(e.Key, e.Token), ending{outcome: r.Outcome, manual: r.Manual})
		}
	}
}

// noteBriefRun gives the end of a brief hold to the monitor, unless NoteOutcome has done so.
func (o *observer) noteBriefRun(e *lockcore.Effect) {
	if o.lastEnded[string(e.Key)] != e.Token {
		o.noteEnd(e, 0, true)
	}
}

func (o *observer) grantOf(e *lockcore.Effect) jobstate.Grant {
	return jobstate.Grant{Token: e.Token, Time: o.history.env.Wall().Add(-e.Age).UnixMilli()}
}

// noteUnstarted keeps a released hold from counting as a run, for the monitor and the history.
func (o *observer) noteUnstarted(e *lockcore.Effect) {
	if !o.isNewRun(e.Key, e.Token) {
		return
	}
	o.history.shards.LastGrants.Update(string(e.Key), func(r *jobstate.Runs) {
		r.NoteGrant(o.grantOf(e))
		r.NoteUnstarted(e.Token, e.Limit.Shared())
	})
}

// noteEnd gives the end of a run to the monitor. The outcome is 0 if it is unknown. byJob is false if
// another person ended the run, or the key was given back. Neither says how the job normally ends.
func (o *observer) noteEnd(e *lockcore.Effect, outcome wire.Outcome, byJob bool) {
	h := o.history
	if !o.shard.Monitors(e.Key) {
		return
	}
	h.shards.LastGrants.Update(string(e.Key), func(r *jobstate.Runs) {
		r.NoteEnd(o.grantOf(e), h.env.Wall().UnixMilli(), outcome, byJob && isDetached(e))
	})
}

// isDetached reports whether a holder has left the lease to its caller, as "caddylock acquire" and the
// HTTP API do.
func isDetached(e *lockcore.Effect) bool {
	// The ID of a request with an Idempotency-Key is fixed, so it cannot have the mark. Its tag is 1,
	// whereas the libraries take their tags from a clock.
	id := e.Owner.Client
	hasIdempotencyKey := wire.IsIndependent(id) && e.Acquire == 1
	return wire.IsDetaching(id) || hasIdempotencyKey
}
