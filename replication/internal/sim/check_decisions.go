package sim

import (
	"slices"

	"github.com/caddylock/caddylock/lockcore"
)

// decided checks and records a decision of an active node.
func (w *world) decided(p *process, e *lockcore.Effect) {
	if isBulk(e.Key) {
		return
	}
	if w.quorum != nil {
		defer w.expectReply(p, e) // The reply follows the grant in the history.
	}
	w.restartModel.noteCancel(e)
	if e.Echo || e.Kind == lockcore.Queried || e.Kind == lockcore.Identified || e.Kind == lockcore.Cancelled {
		return
	}
	w.mix(uint64(e.Kind), e.Token)
	if e.Kind == lockcore.Refused && !slices.Contains(keyNames, string(e.Key)) {
		return // The client closed its connection in the middle of the key.
	}
	if p.pauseUnnoticed && w.quorum == nil {
		w.fail("one-active", "%s decides after a pause without verifying that it is still active", p.host.name)
	}
	key := w.keyIndex(e.Key)
	if w.tracing {
		client := ""
		if e.Owner != nil {
			client = e.Owner.Client
		}
		w.tracef("%s decides: %s %s token %d, %s#%d, lease %s wait %s limit %d", p.host.name, effectNames[e.Kind], e.Key, e.Token,
			client, e.Acquire, e.Lease, e.Wait, e.Limit)
	}
	if w.quorum != nil {
		w.decidedInQuorum(p, key, e)
		return
	}
	w.restartModel.noteEnd(p.host, e)
	merged := false
	if e.Kind == lockcore.Granted {
		if merged = !w.checkGrant(p, key, e); merged {
			w.checkNotRevived(p, string(e.Key), e.Token, acquire{e.Owner.Client, e.Acquire})
		}
		w.checkGranteeConnected(p, e)
	}
	// A merged lease can lack a renewal that only a failed disk had.
	if e.Kind == lockcore.Kept || e.Kind == lockcore.Regranted || e.Kind == lockcore.Granted && (!merged || w.diskFailed) {
		w.history.setLeaseEnd(e.Token, w.now+e.Lease)
	}
	if t := p.term; t != nil {
		w.countDecision(t, key, e)
		w.countSharing(&t.keys[key], e, merged)
		if e.Kind == lockcore.Evicted {
			w.checkEviction(p, key, e.Token)
		}
		if err := t.apply(key, e, p.reading, merged, w.now); err != nil {
			w.failErr(err)
		}
	}
	w.checkLockLoss(p, key, e)
}

var effectNames = map[lockcore.Kind]string{
	lockcore.Granted: "granted", lockcore.Regranted: "regranted", lockcore.Queued: "queued", lockcore.TimedOut: "timed out",
	lockcore.Withdrawn: "withdrawn", lockcore.Abandoned: "abandoned", lockcore.Released: "released",
	lockcore.Expired: "expired", lockcore.Kept: "renewed", lockcore.Refused: "rejected", lockcore.Redirected: "redirected",
	lockcore.Conflicted: "conflict", lockcore.Evicted: "evicted", lockcore.Shortened: "shortened",
	lockcore.Offered: "offered", lockcore.Cancelled: "cancelled",
}

// checkGrant records a grant and checks it against the locks that clients rely on. first is
// false for a grant that was merged from another node.
func (w *world) checkGrant(p *process, key int, e *lockcore.Effect) (first bool) {
	g := grant{p: p, term: p.term, key: key, holder: granteeOf(e), at: w.now}
	if p.merging == e.Token && p.generation != p.termGeneration() {
		g.term = nil // The node merges as it resumes in a new generation. That term begins after this step.
	}
	first, err := w.history.issue(e.Token, g, w.plan.singleActive() && !w.generationLost)
	if err != nil {
		w.failErr(err)
	}
	if !first {
		w.count(sometimesMergedIntoHigher)
		if issued := w.history.issued[e.Token].limit; e.Limit != issued {
			w.fail("one-holder", "%s merges token %d with the limit %d, want %d", p.host.name, e.Token, e.Limit, issued)
		}
		return false
	}
	for _, h := range w.hosts {
		if q := h.proc; q != nil && q != p && q.serving && q.term != nil && q.term.keys[key].grantedAt >= 0 {
			w.count(sometimesTwoActivesOneKey)
		}
	}
	w.checkBeliefs(p, key, g.holder)
	return true
}

// checkBeliefs checks that, in a lossless plan, a new holder fits beside the clients that believe
// they hold the key.
func (w *world) checkBeliefs(p *process, key int, newcomer holder) {
	var relying holders
	for _, l := range w.holders[key] {
		if l.token != newcomer.token && l.believedHeld() {
			relying = relying.with(holder{l.token, l.limit, acquire{l.c.name, l.tag}})
		}
	}
	if relying.with(newcomer).tolerant() {
		return
	}
	w.count(sometimesTwoHolders)
	if w.plan.lossless() {
		w.fail("one-holder", "%s grants %s to %+v while clients rely on %+v", p.host.name, keyNames[key], newcomer, relying)
	}
}

// checkGranteeConnected checks that a grant does not go to a closed connection. Such a lock would
// block its key until the lease expires.
func (w *world) checkGranteeConnected(p *process, e *lockcore.Effect) {
	for _, s := range p.sockets {
		if s.endedAt != 0 && s.endedAt < w.now && e.Conn == lockcore.Conn(s.conn) {
			w.fail("no-leak", "%s grants %s with token %d to a connection that ended %s ago", p.host.name, e.Key, e.Token, w.now-s.endedAt)
		}
	}
}

// countDecision counts rare decisions. It must run before the effect is applied to the term.
func (w *world) countDecision(t *term, key int, e *lockcore.Effect) {
	k := &t.keys[key]
	switch e.Kind {
	case lockcore.Regranted:
		if g, ok := w.history.issued[e.Token]; ok && g.p != t.p {
			w.count(sometimesRegrantedAfterFailover)
		}
	case lockcore.Queued:
		if i := k.find(e.Owner, e.Acquire); i >= 0 && k.queue[i].disconnected {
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

// countSharing is like countDecision for a key that has shared holders.
func (w *world) countSharing(k *keyState, e *lockcore.Effect, merged bool) {
	if len(k.held) == 0 || !k.held[0].limit.Shared() {
		return
	}
	fits := k.held.with(holder{limit: e.Limit}).tolerant()
	switch {
	case merged && fits:
		w.count(sometimesMergedBeside)
	case e.Kind == lockcore.Evicted:
		w.count(sometimesMergeDisplacedShared)
	case e.Kind == lockcore.Granted && e.Limit != k.held[0].limit:
		w.count(sometimesLimitsDiffer)
	case e.Kind == lockcore.Queued && fits:
		w.count(sometimesQueuedDespiteRoom)
	case e.Kind == lockcore.Queued && e.Limit.Shared():
		w.count(sometimesSemaphoreFull)
	case e.Kind == lockcore.Regranted && len(k.held) > 1:
		w.count(sometimesRegrantedAmongSeveral)
	}
}

// checkLockLoss checks that, in a lossless plan, no client loses a lock that it believes it holds.
func (w *world) checkLockLoss(p *process, key int, e *lockcore.Effect) {
	refused := e.Kind == lockcore.Refused && e.Op == lockcore.OpKeep
	if e.Kind != lockcore.Expired && !refused {
		return
	}
	for _, l := range w.holders[key] {
		if l.token != e.Token || !l.believedHeld() {
			continue
		}
		if refused && e.Refusal == lockcore.Taken {
			w.count(sometimesRenewTaken)
		}
		if w.plan.lossless() {
			w.fail(w.lossInvariant(), "%s: token %d of %s is %s, while %s relies on it for another %s", p.host.name, e.Token,
				e.Key, effectNames[e.Kind], l.c.name, l.until-l.c.mono())
		}
	}
}

// lossInvariant returns the name of the invariant that a lost lock violates.
func (w *world) lossInvariant() string {
	switch w.plan.class {
	case oneCrash:
		return "sync-lossless"
	case planned:
		return "handoff-lossless"
	}
	return "one-holder"
}

// holderFenced records that a resource rejected a client that believes it holds the lock.
func (w *world) holderFenced(l *lock) {
	if w.plan.lossless() {
		w.fail("token-monotonic", "%s holds %s with token %d, but the resource has seen a greater one", l.c.name,
			keyNames[l.key], l.token)
	}
	w.count(sometimesStaleWriteRejected)
}

// checkIssued checks that a node issued the token that a client has received, with its limit.
func (w *world) checkIssued(l *lock) {
	if g, ok := w.history.issued[l.token]; !ok || g.key != l.key {
		w.fail("token-monotonic", "%s got token %d for %s, which no node has issued", l.c.name, l.token, keyNames[l.key])
	} else if g.limit != l.limit {
		w.fail("one-holder", "%s asked for the limit %d, but token %d has the limit %d", l.c.name, l.limit, l.token, g.limit)
	}
}
