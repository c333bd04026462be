package lockcore

// Raise is like [Table.Keep], and also makes the holder tolerate limit holders, if that is more than it
// does. The token stays the same. Only the holder's own identity may do that.
//
// A limit cannot be lowered, because the key may already have more holders. Nor is there a need, because
// each later acquire brings its own limit.
func (t *Table) Raise(now Instant, k *Keep, limit Limit) []Effect {
	renewal := *k
	renewal.Rights = ownLocksOnly{}
	t.Keep(now, &renewal)

	l := t.locks.find(k.Key)
	holder, why := t.authorize(l, k.Token, k.Identity, renewal.Rights)
	if why != 0 || limit.normal() <= t.limitOf(holder) {
		return t.effects
	}

	t.raiseLimit(now, l, holder, limit)
	t.grantWaiters(now, l)
	return t.effects
}

// raiseLimit replaces a holder with one that has a greater limit. A copy does the same when it replays the
// effect as a grant of a token that it knows.
func (t *Table) raiseLimit(now Instant, l, holder *lock, limit Limit) {
	h := t.describeHolder(now, holder)
	h.Limit = limit
	t.free(l, holder, byEviction)
	e := t.emitAbout(Raised, t.restoreHolder(now, l, &h))
	e.Lease, e.Term = h.Left, h.Lease
	e.Final = h.Final
}

// mergeLimit takes over a limit that the holder has raised at another node. The holders that were admitted
// there would otherwise evict it.
func (t *Table) mergeLimit(now Instant, h *Held) {
	l := t.locks.find(h.Key)
	holder := t.holderByToken(l, h.Token)
	if holder != nil && h.Limit.normal() > t.limitOf(holder) {
		t.raiseLimit(now, l, holder, h.Limit)
		t.noteUnblocked(l)
	}
}

type ownLocksOnly struct{}

func (ownLocksOnly) MayEnd(*Owner, []byte) bool { return false }
