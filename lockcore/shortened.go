package lockcore

// A client that may renew another identity's lock can also end it, with a lease of a millisecond.
// The table remembers such a client, so that the expiry names it. Snapshots do not include the name.

// shortening says who has cut a lease short.
type shortening struct {
	by *Owner
	// formerEnd is the end of the lease before that.
	formerEnd Instant
}

// stranger returns the sender of a release or renewal if it is not of the holder's identity.
func (t *Table) stranger(holder *lock, identity string, rights Rights) *Owner {
	owner := t.locks.owner(holder)
	if sender, ok := rights.(Sender); ok && owner.Identity != identity {
		return sender.StrangerTo(owner)
	}
	return nil
}

// keepForStranger renews a lease for a client of another identity. It ignores [Keep.Final], because
// only the holder can say that it is done.
func (t *Table) keepForStranger(now Instant, holder *lock, k *Keep, by *Owner) {
	before, end := t.leaseEnd(holder), now.Add(k.Lease)
	cut, wasCut := t.shortened.m[holder]
	holder.lease = fullLease(k.Lease)
	t.setLeaseEnd(holder, end)
	e := t.emitAbout(Kept, holder)
	e.Conn, e.Tag, e.Lease, e.Term, e.Wait = k.Conn, k.Tag, k.Lease, k.Lease, before.Until(now)
	e.setBy(by)
	switch {
	case end < before && !wasCut:
		cut = shortening{by, before}
	case end < before:
		cut.by = by
	case !wasCut || end >= cut.formerEnd:
		t.forgetShortening(holder)
		return
	}
	t.shortened.set(holder, cut)
	t.emitAbout(Shortened, holder).setBy(cut.by)
}

// forgetShortening must run when a holder leaves, or sets its lease itself.
func (t *Table) forgetShortening(holder *lock) {
	if len(t.shortened.m) > 0 {
		t.shortened.remove(holder)
	}
}

// FollowShortened replays a Shortened effect.
func (t *Table) FollowShortened(key []byte, token uint64, by *Owner) {
	if holder := t.holderByToken(t.locks.find(key), token); holder != nil {
		t.shortened.set(holder, shortening{by, t.leaseEnd(holder)})
	}
}
