package lockcore

import "time"

// waiter is a queued acquire. It is connected while it has at least one reply target. A
// disconnected waiter keeps its place, is skipped or awaited, and ends with its grace period.
type waiter struct {
	// lock is an ID and not a pointer, which leaves room for the limit.
	lock  uint32
	limit Limit
	owner *Owner
	tag   uint64
	lease time.Duration
	// arrival is the waiter's rank in the FIFO order.
	arrival uint64
	queued  Instant
	// waitEnd is Never for an unlimited wait, and graceEnd is Never while the waiter is connected.
	// The earlier of the two is in Table.waits.
	waitEnd  Instant
	graceEnd Instant
	// targets lists the connections to reply to. inlineTarget saves an allocation in the usual case
	// of one.
	targets      *replyTarget
	inlineTarget replyTarget
	// prev and next link the waiter into one of its queue's two lists.
	prev, next *waiter
	// place is the index in Table.waits, and reconnectedPlace the index in queue.reconnected or queue.offers.
	place, reconnectedPlace int32
}

func (w *waiter) setPlace(place int32)            { w.place = place }
func (w *waiter) setReconnectedPlace(place int32) { w.reconnectedPlace = place }

func (w *waiter) disconnected() bool { return w.graceEnd != Never }

// outOfLine is the reconnectedPlace of a skipped waiter, because waiter has no room for flags.
const outOfLine int32 = -2

func (w *waiter) skipped() bool { return w.reconnectedPlace == outOfLine }

func (t *Table) lockOf(w *waiter) *lock { return t.locks.at(w.lock) }

func (t *Table) isCandidate(now Instant, w *waiter) bool {
	return t.limits.IsCandidate != nil && t.limits.IsCandidate(w.waitEnd.Until(now))
}

// acquireID identifies a resendable acquire.
type acquireID struct {
	lock             *lock
	client, identity string
	tag              uint64
}

func idOf(l *lock, owner *Owner, tag uint64) acquireID {
	return acquireID{l, owner.Client, owner.Identity, tag}
}

// findWaiter returns the waiter with this client and tag, or nil.
func (t *Table) findWaiter(l *lock, owner *Owner, tag uint64) *waiter {
	if !l.hasWaiters() || !resendable(owner, tag) {
		return nil
	}
	return t.acquires.m[idOf(l, owner, tag)]
}

// enqueue adds an acquire to the end of the queue. The caller has already charged the waiter.
func (t *Table) enqueue(now Instant, l *lock, a *Acquire, d *Demand) {
	w := t.addWaiter(now, l, a.Owner, a.Tag, a.Limit)
	t.queue(l).append(w)
	if d != nil {
		t.setDemand(now, w, d)
	}
	t.addTarget(w, a.Conn)
	t.startWait(now, w, a)
}

// addWaiter creates a waiter. The caller links it into the queue.
func (t *Table) addWaiter(now Instant, l *lock, owner *Owner, tag uint64, limit Limit) *waiter {
	w := t.freeWaiters.get()
	t.arrivals++
	w.lock, w.owner, w.tag, w.limit = l.id, owner, tag, limit.normal()
	w.arrival, w.queued = t.arrivals, t.ageTime(now)
	w.waitEnd, w.graceEnd = Never, Never
	w.place, w.reconnectedPlace = unplaced, unplaced
	if !l.hasWaiters() {
		t.addQueue(l)
	}
	t.queue(l).countPlace(owner, 1)
	t.waiters++
	t.waiterText += t.textOf(w)
	t.waiterNotes += owner.noteBytes()
	if limit.Shared() {
		t.sharedWaiters++
	}
	if resendable(owner, tag) {
		t.acquires.set(idOf(l, owner, tag), w)
	}
	t.reportMemory()
	return w
}

// textOf returns the length of a waiter's key and of its owner's strings.
func (t *Table) textOf(w *waiter) int { return len(t.key(t.lockOf(w))) + w.owner.textBytes() }

// startWait sets the waiter's requested lease and starts its wait from now.
func (t *Table) startWait(now Instant, w *waiter, a *Acquire) {
	if a.Offer && resendable(w.owner, w.tag) && !t.waitsForPool(w) {
		t.setDemand(now, w, ownKey)
	}

	w.lease = a.Lease
	t.setWait(now, w, a.Wait)
	t.emit(Effect{
		Kind: Queued, Owner: w.owner, Acquire: w.tag, Key: t.key(t.lockOf(w)), Lease: a.Lease, Wait: a.Wait,
		Limit: w.limit,
	})
}

// setWait lets a wait end so long after now.
func (t *Table) setWait(now Instant, w *waiter, left time.Duration) {
	w.waitEnd = now.Add(left)
	t.setWaitDeadline(w)
	if t.isCandidate(now, w) {
		t.queue(t.lockOf(w)).hadCandidate = true
	}
}

// resumeWaiter handles the resend of a queued acquire. The waiter keeps its place, gains the
// connection and restarts its wait. If it is first and the key has room, it is granted at once.
func (t *Table) resumeWaiter(now Instant, w *waiter, a *Acquire) {
	if a.Limit.normal() != w.limit {
		t.emit(refuse(a, OtherLimit))
		return
	}
	l := t.lockOf(w)
	t.addTarget(w, a.Conn)
	t.waiterText += a.Owner.textBytes() - w.owner.textBytes()
	t.waiterNotes += a.Owner.noteBytes() - w.owner.noteBytes()
	t.reportMemory()
	w.owner = a.Owner
	w.graceEnd = Never
	t.queue(l).putInLine(w)
	switch {
	case t.nextInTurn(l) == w:
		w.lease = a.Lease
		t.grantWaiter(now, w)
		t.noteUnblocked(l) // Others may have waited for its return.
	case a.Wait <= 0:
		t.timeOut(now, w)
	default:
		t.startWait(now, w, a)
		t.noteUnblocked(l) // A place that was promised to it goes to an earlier waiter that has returned.
	}
}

// grantWaiter grants a lock that has room to a waiter, or refuses it if a quota is full. Either way
// the waiter leaves the queue.
func (t *Table) grantWaiter(now Instant, w *waiter) {
	l := t.lockOf(w)
	if reason := t.takeKey(w.owner, t.key(l), w.limit, !l.held()); reason != 0 {
		t.refuseWaiter(w, reason)
		return
	}
	grant := t.hold(now, l, w.owner, w.tag, w.lease, w.limit)
	grant.Age = t.ageTime(now).Since(w.queued)
	grant.Planned = t.isCandidate(now, w)
	t.address(w)
	t.dequeue(w)
}

func (t *Table) refuseWaiter(w *waiter, reason Refusal) {
	key := t.key(t.lockOf(w))
	t.emit(Effect{Kind: Withdrawn, Owner: w.owner, Acquire: w.tag, Key: key, Limit: w.limit})
	t.reply(w, Effect{Kind: Refused, Op: OpAcquire, Refusal: reason, Tag: w.tag, Acquire: w.tag, Key: key, Limit: w.limit})
	t.dequeue(w)
}

// expireWaiter ends a waiter whose deadline has passed. The earlier of wait and grace period
// decides the outcome, however late it is noticed.
func (t *Table) expireWaiter(now Instant, w *waiter) {
	if w.waitEnd <= w.graceEnd {
		t.timeOut(now, w)
		return
	}
	l := t.lockOf(w)
	t.abandon(now, w)
	t.noteUnblocked(l)
}

func (t *Table) timeOut(now Instant, w *waiter) {
	l := t.lockOf(w)
	t.reply(w, Effect{
		Kind: TimedOut, Tag: w.tag, Owner: w.owner, Acquire: w.tag, Key: t.key(l), Limit: t.wantedLimit(w),
		Waited: true, Age: t.ageTime(now).Since(w.queued), Take: t.takeOf(w),
	})
	t.dequeue(w)
	t.noteUnblocked(l)
}

func (t *Table) abandon(now Instant, w *waiter) {
	left := now
	if w.disconnected() {
		left = min(now, w.graceEnd.Add(-t.limits.Grace))
	}
	left = max(t.ageTime(left), w.queued)
	t.emit(Effect{
		Kind: Abandoned, Owner: w.owner, Acquire: w.tag, Key: t.key(t.lockOf(w)), Limit: t.wantedLimit(w),
		Age: left.Since(w.queued), Wait: t.ageTime(now).Since(left), Take: t.takeOf(w), Planned: t.isCandidate(now, w),
	})
	t.dequeue(w)
}

// disconnectWaiter handles a waiter that has lost its last connection.
func (t *Table) disconnectWaiter(now Instant, w *waiter, awaited bool) {
	if !resendable(w.owner, w.tag) || t.limits.Grace <= 0 {
		t.abandon(now, w)
		return
	}
	if !awaited {
		t.queue(t.lockOf(w)).skip(w)
	}
	w.graceEnd = t.graceEnd(now)
	t.setWaitDeadline(w)
}

// graceEnd returns the end of a grace period that starts now. It is always before Never, which
// marks a connected waiter.
func (t *Table) graceEnd(now Instant) Instant {
	return min(now.Add(t.limits.Grace), endlessGrace)
}

// dequeue removes a waiter from every structure. If that leaves the lock unused, the lock is
// forgotten.
func (t *Table) dequeue(w *waiter) {
	l := t.lockOf(w)
	for w.targets != nil {
		t.dropTarget(w.targets)
	}
	if w.place != unplaced {
		t.waits.remove(w.place)
	}
	if resendable(w.owner, w.tag) {
		t.acquires.remove(idOf(l, w.owner, w.tag))
	}
	t.queue(l).remove(w)
	t.queue(l).countPlace(w.owner, -1)
	t.returnWaiter(w.owner)
	if w.limit.Shared() {
		t.sharedWaiters--
	}
	if t.demandBytes > 0 {
		t.dropDemand(w)
	}
	t.waiterText -= t.textOf(w)
	t.waiterNotes -= w.owner.noteBytes()
	t.freeWaiters.put(w)
	t.waiters--
	if t.queue(l).size() == 0 {
		t.dropQueue(l)
		t.forgetIfUnused(l)
	}
	t.reportMemory()
}

// setWaitDeadline schedules the earlier of waitEnd and graceEnd.
func (t *Table) setWaitDeadline(w *waiter) {
	switch at := min(w.waitEnd, w.graceEnd); {
	case at != Never:
		t.waits.set(w, w.place, at, t.nextDeadlineSeq())
	case w.place != unplaced:
		t.waits.remove(w.place)
	}
}
