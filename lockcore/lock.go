package lockcore

import "time"

// maxInlineKey is the length of the longest key that is stored inside its lock.
const maxInlineKey = 26

// lock is the state of one key. There may be millions, so it is small and has no pointers for the
// garbage collector to scan. The table looks up its key, owner and queue. It has three states:
//
//	held  token != 0, and the lease's end is in Table.leases
//	free  token == 0, and all its waiters are disconnected
//	idle  token == 0, no waiters, and it is in the idleRing
type lock struct {
	token uint64
	// last is the previous holder's token. See Table.lastToken.
	last uint64
	// tag is the tag of the acquire that holds the key.
	tag uint64
	// lease is the full length, as granted or last renewed.
	lease   time.Duration
	granted Instant
	// place is the index in Table.leases while held, and in the idleRing while idle.
	place int32
	// queue is the index in Table.queues, or unplaced if there are no waiters.
	queue int32
	// id is the lock's address in the slab.
	id uint32
	// size is the length of an inline key. It exceeds maxInlineKey for longer keys.
	size uint8
	// owner is the holder's index in the page's owners. It is valid only while the key is held.
	owner  uint8
	inline [maxInlineKey]byte
}

func (l *lock) held() bool { return l.token != 0 }

// hasWaiters reports whether the key has any waiter, connected or not.
func (l *lock) hasWaiters() bool { return l.queue != unplaced }

// authorize returns the reason why a client may not release or renew the lock, or 0 if it may. l
// may be nil. The token is checked first, so only a client that knows it learns that it lacks the
// right.
func (t *Table) authorize(l *lock, token uint64, identity string, rights Rights) Refusal {
	reason := l.checkToken(token)
	if reason == 0 && rights != nil && t.isDenied(l, identity, rights) {
		return Denied
	}
	return reason
}

func (t *Table) isDenied(l *lock, identity string, rights Rights) bool {
	holder := t.locks.owner(l)
	return holder.Identity != identity && !rights.MayEnd(holder, t.key(l))
}

// checkToken returns 0 if the token holds the lock, and otherwise the refusal. l may be nil.
func (l *lock) checkToken(token uint64) Refusal {
	switch {
	case l == nil || !l.held():
		return NotHeld
	case l.token != token:
		return Taken
	default:
		return 0
	}
}

// sameHolder reports whether the acquire is a resend of the one that holds the lock.
func (t *Table) sameHolder(l *lock, owner *Owner, tag uint64) bool {
	if l.tag != tag || !resendable(owner, tag) {
		return false
	}
	holder := t.locks.owner(l)
	return holder.Client == owner.Client && holder.Identity == owner.Identity
}

// resendable reports whether the client can resend and cancel the acquire.
func resendable(owner *Owner, tag uint64) bool {
	return tag != 0 && owner.Client != ""
}

func (t *Table) waitersFor(l *lock) int {
	if !l.hasWaiters() {
		return 0
	}
	return t.queue(l).size()
}

// acquireNew grants a key that is not in the table.
func (t *Table) acquireNew(now Instant, a *Acquire) {
	if !t.lockFits(a.Key) {
		t.emit(refuse(a, TooManyKeys))
		return
	}
	if reason := t.takeKey(a.Owner, a.Key); reason != 0 {
		t.emit(refuse(a, reason))
		return
	}
	t.grantTo(now, t.addLock(a.Key), a)
}

// acquireFree grants a key that is idle or has only disconnected waiters.
func (t *Table) acquireFree(now Instant, l *lock, a *Acquire) {
	var reason Refusal
	if l.hasWaiters() {
		reason = t.takeKeyInUse(a.Owner, l)
	} else if reason = t.takeKey(a.Owner, a.Key); reason == 0 {
		t.idle.remove(l)
	}
	if reason != 0 {
		t.emit(refuse(a, reason))
		return
	}
	t.grantTo(now, l, a)
}

// acquireHeld queues for a key that another acquire holds.
func (t *Table) acquireHeld(now Instant, l *lock, a *Acquire) {
	switch {
	case a.Wait <= 0:
		t.emit(Effect{Kind: TimedOut, Conn: a.Conn, Tag: a.Tag, Owner: a.Owner, Acquire: a.Tag, Key: a.Key})
	case t.waitersFor(l) >= t.limits.MaxWaiters || !t.waiterFits():
		t.emit(refuse(a, TooManyWaiters))
	default:
		if reason := t.takeWaiter(a.Owner); reason != 0 {
			t.emit(refuse(a, reason))
			return
		}
		t.enqueue(now, l, a)
	}
}

// regrant answers a resent acquire that already holds the key, because its first reply may have
// been lost. It never shortens the lease.
func (t *Table) regrant(now Instant, l *lock, a *Acquire) {
	if end := now.Add(a.Lease); end > t.leaseEnd(l) {
		l.lease = a.Lease
		t.setLeaseEnd(l, end)
	}
	t.locks.clearOwner(l) // First, so that a page has at most as many owners as locks.
	t.locks.setOwner(l, a.Owner)
	t.emit(Effect{
		Kind: Regranted, Conn: a.Conn, Tag: a.Tag, Owner: a.Owner, Acquire: a.Tag,
		Key: t.key(l), Token: l.token, Lease: t.leaseEnd(l).Until(now), Term: l.lease,
	})
}

func refuse(a *Acquire, reason Refusal) Effect {
	return Effect{Kind: Refused, Op: OpAcquire, Refusal: reason, Conn: a.Conn, Tag: a.Tag, Acquire: a.Tag, Key: a.Key}
}

func (t *Table) grantTo(now Instant, l *lock, a *Acquire) {
	t.hold(now, l, a.Owner, a.Tag, a.Lease)
	t.emit(t.grantEffect(l, a.Conn))
}

// hold makes the acquire the holder of a free lock, with a new token. The lease starts now, however
// long the acquire waited. The caller has already charged the key.
func (t *Table) hold(now Instant, l *lock, owner *Owner, tag uint64, lease time.Duration) {
	if l.held() {
		panic("lockcore: grant of a held key")
	}
	l.token = t.tokens.Next()
	t.locks.setOwner(l, owner)
	l.tag, l.lease, l.granted = tag, lease, now
	t.setLeaseEnd(l, now.Add(lease))
}

func (t *Table) grantEffect(l *lock, conn Conn) Effect {
	return Effect{
		Kind: Granted, Conn: conn, Tag: l.tag, Owner: t.locks.owner(l), Acquire: l.tag,
		Key: t.key(l), Token: l.token, Lease: l.lease, Term: l.lease,
	}
}

// expire frees a lock whose lease ran out and grants it to the next waiter.
func (t *Table) expire(now Instant, l *lock) {
	connected := 0
	if l.hasWaiters() {
		connected = t.queue(l).connected()
	}
	t.emit(Effect{
		Kind: Expired, Owner: t.locks.owner(l), Acquire: l.tag, Key: t.key(l), Token: l.token, Waiters: connected,
		Age: now.Since(l.granted),
	})
	t.expired.add(l)
	t.free(l)
	t.grantNext(now, l)
}

// release frees a held lock and grants it to the next waiter. conn may be nil.
func (t *Table) release(now Instant, l *lock, conn Conn, tag uint64) {
	t.emit(Effect{
		Kind: Released, Conn: conn, Tag: tag, Owner: t.locks.owner(l), Acquire: l.tag, Key: t.key(l), Token: l.token,
		Age: now.Since(l.granted),
	})
	t.free(l)
	t.grantNext(now, l)
}

// free removes the holder. The caller must grant the lock again or make it idle.
func (t *Table) free(l *lock) {
	t.leases.remove(l.place)
	t.returnKey(l)
	t.locks.clearOwner(l)
	l.last, l.token, l.tag = l.token, 0, 0
}

// grantNext grants a free lock to the first connected waiter. It runs in the call that freed the
// lock, so no other request can come between. Waiters whose accounts are full are rejected on the
// way. A lock without waiters becomes idle.
func (t *Table) grantNext(now Instant, l *lock) {
	if !l.hasWaiters() {
		t.makeIdle(l)
		return
	}
	for l.hasWaiters() {
		next := t.queue(l).front()
		if next == nil || t.grantWaiter(now, next) {
			return
		}
	}
}

func (t *Table) leaseEnd(l *lock) Instant { return t.leases.heap[l.place].at }

func (t *Table) setLeaseEnd(l *lock, end Instant) {
	t.leases.set(l.id, l.place, end, t.nextDeadlineSeq())
}

func (t *Table) addLock(key []byte) *lock {
	l := t.locks.add(key)
	l.place, l.queue = unplaced, unplaced
	t.reportMemory()
	return l
}
