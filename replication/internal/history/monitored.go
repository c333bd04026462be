package history

import "github.com/caddylock/caddylock/lockcore"

// Every hold of a monitored key is a run. The observer sees the end of a hold that is not brief. A
// brief one is taken from the table afterwards, so that the release of a lock has no more to do.

// isNewRun notes the end of a hold. It reports whether the key is monitored and the end is news.
func (o *observer) isNewRun(key []byte, token uint64) bool {
	if _, monitored := o.history.env.Options().Monitor.Intervals()[string(key)]; !monitored || o.lastEnded[string(key)] == token {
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
	if len(h.env.Options().Monitor.Intervals()) == 0 {
		return
	}
	for i := range h.observers {
		o := &h.observers[i]
		o.shard.Replay(func(t *lockcore.Table) {
			t.TakeDecided(max(o.shard.Time(), h.shards.Time(h.env.Now())), o.takeGrant)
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
