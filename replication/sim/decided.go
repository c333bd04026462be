package sim

import (
	"fmt"
	"slices"

	"github.com/caddylock/caddylock/lockcore"
)

// decided is told every effect of a table that decides.
func (w *world) decided(p *process, e *lockcore.Effect) {
	if isBulk(e.Key) {
		return
	}
	w.returns.gaveUp(e)
	if e.Echo || e.Kind == lockcore.Queried || e.Kind == lockcore.Cancelled {
		return
	}
	w.mix(uint64(e.Kind), e.Token)
	if e.Kind == lockcore.Refused && !slices.Contains(keyNames, string(e.Key)) {
		return // It was cut off with the connection of its client.
	}
	if p.unaware {
		w.fail("one-active", "%s was paused, and decides before it has looked whether it is still active", p.host.name)
	}
	key := w.keyIndex(e.Key)
	if w.tracing {
		client := ""
		if e.Owner != nil {
			client = e.Owner.Client
		}
		w.tracef("%s decides: %s %s token %d, %s#%d, lease %s wait %s", p.host.name, effectNames[e.Kind], e.Key, e.Token,
			client, e.Acquire, e.Lease, e.Wait)
	}
	w.returns.ends(e)
	merged := false
	if e.Kind == lockcore.Granted {
		if merged = !w.grantDecided(p, key, e); merged {
			w.noReturn(p, string(e.Key), e.Token, acquire{e.Owner.Client, e.Acquire})
		}
		w.grantsToSomebody(p, e)
	}
	if e.Kind == lockcore.Kept || e.Kind == lockcore.Regranted || e.Kind == lockcore.Granted && !merged {
		w.history.lease(e.Token, w.now+e.Lease)
	}
	if r := p.reign; r != nil {
		w.seenBefore(r, key, e)
		if err := r.apply(key, e, p.fed, merged, w.now); err != nil {
			w.failErr(err)
		}
	}
	w.believersOf(p, key, e)
}

var effectNames = map[lockcore.Kind]string{
	lockcore.Granted: "granted", lockcore.Regranted: "regranted", lockcore.Queued: "queued", lockcore.TimedOut: "timed out",
	lockcore.Withdrawn: "withdrawn", lockcore.Abandoned: "abandoned", lockcore.Released: "released",
	lockcore.Expired: "expired", lockcore.Kept: "kept", lockcore.Refused: "refused", lockcore.Redirected: "redirected",
}

// grantDecided notes a grant, and looks who else believes in holding the key. first
// is false for one that came from another node.
func (w *world) grantDecided(p *process, key int, e *lockcore.Effect) (first bool) {
	first, err := w.history.issue(e.Token, grant{p, p.reign, key, e.Owner.Client, e.Acquire, w.now, 0}, w.plan.single() && !w.amnesia)
	if err != nil {
		w.failErr(err)
	}
	if !first {
		w.count(sometimesMergedIntoHigher)
		return false
	}
	for _, h := range w.hosts {
		if q := h.proc; q != nil && q != p && q.serving && q.reign != nil && q.reign.keys[key].grantedAt >= 0 {
			w.count(sometimesTwoActivesOneKey)
		}
	}
	for _, l := range w.holders[key] {
		if l.token == e.Token || !l.believed() {
			continue
		}
		w.count(sometimesTwoHolders)
		if w.plan.lossless() {
			w.fail("one-holder", "%s grants %s with token %d while %s believes in token %d for %s more", p.host.name,
				e.Key, e.Token, l.c.name, l.token, l.until-l.c.mono())
		}
	}
	return true
}

// grantsToSomebody checks that nobody is granted a key whose connection had ended
// before: the lock would be nobody's until its lease ends.
func (w *world) grantsToSomebody(p *process, e *lockcore.Effect) {
	for _, s := range p.sockets {
		if s.ended != 0 && s.ended < w.now && e.Conn == lockcore.Conn(s.conn) {
			w.fail("no-leak", "%s grants %s with token %d to a connection that ended %s ago", p.host.name, e.Key, e.Token, w.now-s.ended)
		}
	}
}

// seenBefore counts what is worth counting before the reign's state changes.
func (w *world) seenBefore(r *reign, key int, e *lockcore.Effect) {
	k := &r.keys[key]
	switch e.Kind {
	case lockcore.Regranted:
		if g, ok := w.history.issued[e.Token]; ok && g.p != r.p {
			w.count(sometimesRegrantedAfterFailover)
		}
	case lockcore.Queued:
		if i := k.find(e.Owner, e.Acquire); i >= 0 && k.queue[i].away {
			w.count(sometimesQueuedAfterFailover)
		}
	case lockcore.Abandoned:
		w.count(sometimesGraceEnded)
	case lockcore.Refused:
		if e.Op == lockcore.OpRelease && k.expired == e.Token && k.expiredAt == w.now {
			w.count(sometimesExpiryMeetsRelease)
		}
	}
}

// believersOf checks that nobody loses a lock that it believes in, where nothing
// has happened by which it might.
func (w *world) believersOf(p *process, key int, e *lockcore.Effect) {
	refused := e.Kind == lockcore.Refused && e.Op == lockcore.OpKeep
	if e.Kind != lockcore.Expired && !refused {
		return
	}
	for _, l := range w.holders[key] {
		if l.token != e.Token || !l.believed() {
			continue
		}
		if refused && e.Refusal == lockcore.Taken {
			w.count(sometimesKeepTaken)
		}
		if w.plan.lossless() {
			w.fail(w.lossName(), "%s: token %d of %s is %s, while %s believes in it for %s more", p.host.name, e.Token,
				e.Key, effectNames[e.Kind], l.c.name, l.until-l.c.mono())
		}
	}
}

// lossName is the invariant that a lost lock breaks.
func (w *world) lossName() string {
	switch w.plan.class {
	case oneCrash:
		return "sync-lossless"
	case planned:
		return "handoff-lossless"
	}
	return "one-holder"
}

// refusedHolder is for a holder that the resource does not let in.
func (w *world) refusedHolder(l *lock) {
	if w.plan.lossless() {
		w.fail("token-monotonic", "%s holds %s with token %d, and the resource has seen a greater one", l.c.name,
			keyNames[l.key], l.token)
	}
	w.count(sometimesStaleWriteRefused)
}

// heldByClient is told of a grant that has reached its client.
func (w *world) heldByClient(l *lock) {
	if g, ok := w.history.issued[l.token]; !ok || g.key != l.key {
		w.fail("token-monotonic", "%s got token %d for %s, which nobody has issued", l.c.name, l.token, keyNames[l.key])
	}
}

// fail ends the run: an invariant does not hold.
func (w *world) fail(invariant, format string, args ...any) {
	w.failErr(fmt.Errorf("%s: %s", invariant, fmt.Sprintf(format, args...)))
}

func (w *world) failErr(err error) {
	w.tracef("FAILED %v", err)
	if w.failure == nil {
		w.failure = err
	}
}
