package sim

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

// restartModel tracks which locks must and must not survive a restart of the whole cluster.
type restartModel struct {
	// ended holds the tokens that were released, expired or rejected. cancelled holds the acquires
	// that clients have withdrawn.
	ended     map[uint64]bool
	cancelled map[keyedAcquire]bool
	// freedBy holds the tokens that a node has had, and has released or let expire, with the host of the
	// last node that did.
	freedBy map[uint64]*host
	// saved holds the locks that the last node to stop has saved.
	saved *inventory
	// crashed is the process that was the last to serve, if it has crashed with a journal and no operator has
	// accepted a loss since. crashedWith has its locks, and witnessedAtCrash those of the witness.
	crashed          *process
	crashedWith      *inventory
	witnessedAtCrash []*witnessed
	// standbysAtCrash are the other processes that ran then, and had known an active node.
	standbysAtCrash []nodeCopy
}

// nodeCopy is what a node had at one time.
type nodeCopy struct {
	process   *process
	inventory *inventory
	witnessed []*witnessed
}

func (w *world) copyAt(p *process) nodeCopy {
	held := slices.DeleteFunc(slices.Clone(w.witness.locks), func(l *witnessed) bool { return !l.heldAt(p) })
	return nodeCopy{p, takeInventory(p), held}
}

type keyedAcquire struct {
	key string
	acquire
}

func newRestartModel() restartModel {
	return restartModel{freedBy: map[uint64]*host{}, ended: map[uint64]bool{}, cancelled: map[keyedAcquire]bool{}}
}

// noteCancel records a withdrawn acquire, whether or not it held the key.
func (r *restartModel) noteCancel(e *lockcore.Effect) {
	if e.Kind == lockcore.Cancelled {
		r.cancelled[keyedAcquire{string(e.Key), acquire{e.Owner.Client, e.Acquire}}] = true
	}
}

// noteEnd records the token of an effect with which a host ends a lock.
func (r *restartModel) noteEnd(h *host, e *lockcore.Effect) {
	switch {
	case e.Kind == lockcore.Released, e.Kind == lockcore.Expired:
		r.ended[e.Token], r.freedBy[e.Token] = true, h
	case e.Kind == lockcore.Refused && e.Op != lockcore.OpAcquire:
		r.ended[e.Token] = true
	}
}

// checkNotRevived checks that a lock that p holds had not already ended. One that its client has given up
// at a node that never had it may return, because no copy has seen it end.
func (w *world) checkNotRevived(p *process, key string, token uint64, by acquire) {
	if w.plan.class != restarts {
		return
	}
	if w.restartModel.freedBy[token] != nil {
		w.fail("no-return", "%s holds %s with token %d for %s again after the lock had ended", p.host.name, key, token, by.client)
	}
}

// checkNoneRevived runs checkNotRevived on every lock of a node that has just become active.
//
// A node that has waited in vain for a peer serves from its own older copy, and reports a doubt. That copy
// lacks the peer's last releases, as it lacks the peer's last grants. So a node in doubt may hold a lock
// that another host has ended, but none that it has ended itself.
func (w *world) checkNoneRevived(p *process) {
	inv, inDoubt := takeInventory(p), p.node.Status().Doubt != nil
	for _, key := range inv.keys {
		for _, held := range inv.held[key] {
			if inDoubt && w.restartModel.freedBy[held.token] != p.host {
				continue
			}
			w.checkNotRevived(p, key, held.token, held.acquire)
		}
	}
}

// noteCrash remembers the locks of a process that was the only one to serve.
func (w *world) noteCrash(p *process) {
	hasRival := slices.ContainsFunc(w.processes(), func(other *process) bool { return other != p && other.serving })
	if !p.serving || hasRival || w.quorum != nil || p.host.options.Journal == replication.JournalOff {
		return
	}

	r := &w.restartModel
	own := w.copyAt(p)
	r.crashed, r.crashedWith, r.witnessedAtCrash = p, own.inventory, own.witnessed
	r.standbysAtCrash = nil
	for _, other := range w.processes() {
		if other != p && other.knewActive {
			r.standbysAtCrash = append(r.standbysAtCrash, w.copyAt(other))
		}
	}
}

// checkOwnLocks checks a node that begins to serve. If it was the last to serve before its crash, it must have each
// of its locks on which a client still relies. So it must have waited for those that it has lost.
func (w *world) checkOwnLocks(p *process) {
	h, r := p.host, &w.restartModel
	crashed := r.crashed
	r.crashed = nil
	if crashed == nil || crashed.host != h || h.disk.tampered || h.options.Journal == replication.JournalOff {
		return
	}

	inv := takeInventory(p)
	for i, key := range keyNames {
		for _, l := range w.holders[i] {
			isLost := r.crashedWith.holders(key).has(l.token) && !inv.holders(key).has(l.token)
			has := func(c nodeCopy) bool { return c.inventory.holders(key).has(l.token) }
			if isLost && w.reliesOn(l, key) && !w.excusesAsyncLoss(h, has) {
				w.fail("journal-lossless", "%s serves without its token %d of %s, on which %s relies", h.name, l.token, key, l.c.name)
			}
		}
	}
	for _, l := range r.witnessedAtCrash {
		isLost := slices.Contains(w.witness.locks, l) && !l.heldAt(p) && w.now < l.askedAt+l.lease()
		has := func(c nodeCopy) bool { return slices.Contains(c.witnessed, l) }
		if isLost && !w.excusesAsyncLoss(h, has) {
			w.fail("journal-lossless", "%s serves without %s, which it had at its crash", h.name, l)
		}
	}
}

// excusesAsyncLoss accepts the loss of a lock that a takeover would have lost too. The host's disk may have forgotten it,
// and it has reached none of the standbys that have run ever since the crash. The host goes on from their copy.
func (w *world) excusesAsyncLoss(h *host, has func(nodeCopy) bool) bool {
	var standbys []nodeCopy
	for _, c := range w.restartModel.standbysAtCrash {
		if !c.process.dead {
			standbys = append(standbys, c, w.copyAt(c.process)) // The host may have overwritten the copy since.
		}
	}
	if h.options.Sync || !h.mayHaveForgotten() || len(standbys) == 0 || slices.ContainsFunc(standbys, has) {
		return false
	}

	w.exempt(exemptUnreplicated)
	return true
}

// reliesOn reports whether a client believes that it holds a lock which has not ended.
func (w *world) reliesOn(l *lock, key string) bool {
	r := &w.restartModel
	ended := r.ended[l.token] || r.cancelled[keyedAcquire{key, acquire{l.c.name, l.tag}}]
	return l.believedHeld() && !ended
}

// checkJournal checks a lone node that has just become active. Unless it has reported a loss, it must
// have every lock that a client relies on, and none whose release it has confirmed. A disk without
// faults must cause no such report.
func (w *world) checkJournal(p *process) {
	h := p.host
	if len(w.hosts) > 1 || h.disk.tampered || h.options.Journal == replication.JournalOff {
		return
	}
	if doubt := p.node.Status().Doubt; doubt != nil && (!h.disk.lossy || doubt.Waits()) {
		w.fail("journal-lossless", "%s serves with the doubt %+v", h.name, doubt)
	}
	if h.disk.reportedLoss {
		return
	}
	inv := takeInventory(p)
	for i, key := range keyNames {
		for _, l := range w.holders[i] {
			if w.reliesOn(l, key) && !inv.holders(key).has(l.token) {
				w.fail("journal-lossless", "%s has lost token %d of %s, on which %s relies", h.name, l.token, key, l.c.name)
			}
		}
		for _, held := range inv.held[key] {
			if w.confirmedEnds[held.token] {
				w.fail("no-return", "%s holds %s with token %d again after it confirmed the release", h.name, key, held.token)
			}
		}
	}
}

// checkRestored checks that every lock saved at the cluster's last stop is held again, unless it
// has ended or a later grant may have displaced it.
func (w *world) checkRestored() {
	r := &w.restartModel
	if r.saved == nil || w.failure != nil || w.plan.class != restarts {
		return
	}
	now := takeInventory(w.active().proc)
	for _, key := range keyNames {
		saved := r.saved.holders(key)
		since := w.history.grantedSince(key, r.saved.at)
		if !slices.Concat(saved, since).tolerant() {
			continue
		}
		for _, held := range saved {
			ended := r.ended[held.token] || r.cancelled[keyedAcquire{key, held.acquire}]
			if !ended && !now.holders(key).has(held.token) && !slices.ContainsFunc(since, held.sameAcquire) {
				w.fail("no-loss", "%s was held by %s with token %d when the cluster was stopped, but was not restored", key,
					held.client, held.token)
			}
		}
	}
}

func (h *history) grantedSince(key string, at time.Duration) (since holders) {
	for _, g := range h.issued {
		if keyNames[g.key] == key && g.at > at {
			since = since.with(g.holder)
		}
	}
	return since
}
