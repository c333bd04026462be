package lockcore

import (
	"errors"
	"time"
)

// Held describes a holder for a state file or another node. Times are durations, so clocks need
// not agree.
type Held struct {
	Key   []byte
	Token uint64
	Owner *Owner
	// Tag is the tag of the acquire that holds the key.
	Tag uint64
	// Lease is the full length, Left the remaining time, and Age the time since the grant.
	Lease, Left, Age time.Duration
	// Limit is the most holders that this one tolerates.
	Limit Limit
	// Final reports whether the holder is done, and leaves the lock to expire. See [Keep.Final].
	Final bool
}

func (h *Held) valid() bool {
	return h.Token != 0 && h.Owner != nil && h.Lease > 0 && h.Left >= 0 && h.Age >= 0
}

// Waiting describes a waiter for a state file or another node.
type Waiting struct {
	Key   []byte
	Owner *Owner
	Tag   uint64
	// Lease is the requested lease, Left the remaining wait or Forever, and Age the time in the
	// queue.
	Lease, Left, Age time.Duration
	// Away reports whether the waiter is disconnected, and Awaited whether it blocks later ones anyway.
	Away, Awaited bool
	// Limit is the most holders that the acquire tolerates.
	Limit Limit
}

// Survives reports whether the acquire is resendable, and so outlives its connections.
func (w *Waiting) Survives() bool { return resendable(w.Owner, w.Tag) }

func (w *Waiting) valid() bool {
	return w.Owner != nil && w.Survives() && w.Lease > 0 && w.Left >= 0 && w.Age >= 0
}

// Errors from restoring, replaying or merging locks.
var (
	ErrHeldTwice   = errors.New("lockcore: a key is held twice")
	ErrWaitsTwice  = errors.New("lockcore: an acquire waits twice, or waits and holds")
	ErrBadSnapshot = errors.New("lockcore: a value out of range")
)

// Snapshot calls held for every holder and waiting for every waiter. Each key's holders come first,
// from the smallest token up, followed by its waiters in order of arrival. The order of the keys is
// deterministic. No deadline fires. The callbacks must not keep their argument or modify its key.
func (t *Table) Snapshot(now Instant, held func(*Held), waiting func(*Waiting)) {
	var h Held
	for l := range t.allHolders {
		if l.isShare() {
			t.snapshotGroup(now, l, held, waiting)
			continue
		}
		h = t.describeHolder(now, l)
		held(&h)
		t.snapshotQueue(now, l, waiting)
	}
	for _, q := range t.queues {
		if !q.lock.held() {
			t.snapshotQueue(now, q.lock, waiting)
		}
	}
}

// TextBytes returns at least the total length of the keys and of the owners' strings that
// [Table.Snapshot] would pass to its callbacks. It visits no lock that is in use.
func (t *Table) TextBytes() int { return t.HolderTextBytes() + t.waiterText + t.waiterNotes }

// HolderTextBytes is like TextBytes for the holders alone.
func (t *Table) HolderTextBytes() int { return t.locks.textBytes - t.forgottenText() + t.holderNotes }

// forgottenText returns the total length of the keys that the last call has forgotten. They keep their
// slots for as long as the table is idle, but no snapshot has them.
func (t *Table) forgottenText() (bytes int) {
	for _, l := range t.forgotten {
		bytes += len(t.key(l))
	}
	return bytes
}

// snapshotGroup describes a shared key if slot is its oldest holder, and so describes it once.
func (t *Table) snapshotGroup(now Instant, slot *lock, held func(*Held), waiting func(*Waiting)) {
	l := t.lockOfShare(slot)
	if t.holderAfter(l, 0) != slot {
		return
	}
	var h Held
	for ; slot != nil; slot = t.holderAfter(l, slot.token) {
		h = t.describeHolder(now, slot)
		held(&h)
	}
	t.snapshotQueue(now, l, waiting)
}

func (t *Table) describeHolder(now Instant, l *lock) Held {
	return Held{
		Key: t.key(l), Token: l.token, Owner: t.locks.owner(l), Tag: l.tag, Limit: t.limitOf(l),
		Lease: l.lease.length(), Final: l.lease.final(), Left: t.leaseEnd(l).Until(now), Age: t.ageTime(now).Since(l.granted),
	}
}

func (t *Table) snapshotQueue(now Instant, l *lock, waiting func(*Waiting)) {
	if !l.hasWaiters() {
		return
	}
	for _, w := range t.queue(l).inOrder() {
		waiting(new(t.describeWaiter(now, w)))
	}
}

func (t *Table) describeWaiter(now Instant, w *waiter) Waiting {
	return Waiting{
		Key: t.key(t.lockOf(w)), Owner: w.owner, Tag: w.tag, Lease: w.lease, Limit: w.limit,
		Left: w.waitEnd.Until(now), Age: t.ageTime(now).Since(w.queued), Away: w.disconnected(),
		Awaited: w.disconnected() && !w.skipped(),
	}
}

// RestoreHeld adds a lock from a snapshot. It may exceed the quota, because a granted lock must not
// be lost.
func (t *Table) RestoreHeld(now Instant, h *Held) error {
	if !h.valid() {
		return ErrBadSnapshot
	}
	l := t.useKey(h.Key)
	if t.obstacle(l, h) != nil {
		return ErrHeldTwice
	}
	if t.findWaiter(l, h.Owner, h.Tag) != nil {
		return ErrWaitsTwice
	}
	t.restoreHolder(now, l, h)
	return nil
}

// RestoreWaiting adds a waiter from a snapshot to the end of its queue. The waiter starts
// disconnected, and its client has the grace period to resend it.
func (t *Table) RestoreWaiting(now Instant, w *Waiting) error {
	if !w.valid() {
		return ErrBadSnapshot
	}
	l := t.useKey(w.Key)
	if t.knows(l, w.Owner, w.Tag) {
		return ErrWaitsTwice
	}
	restored := t.restoreWaiter(now, l, w, t.graceEnd(now))
	restored.lease = w.Lease
	t.setWait(now, restored, w.Left)
	return nil
}

// restoreWaiter adds a disconnected waiter. The caller sets its lease and wait deadline.
func (t *Table) restoreWaiter(now Instant, l *lock, w *Waiting, graceEnd Instant) *waiter {
	t.forceWaiter(w.Owner)
	restored := t.addWaiter(now, l, w.Owner, w.Tag, w.Limit)
	restored.queued, restored.graceEnd = t.ageTime(now)-Instant(w.Age), graceEnd
	t.queue(l).addSkipped(restored)
	return restored
}
