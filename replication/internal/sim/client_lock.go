package sim

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// lock is a client's view of a grant.
type lock struct {
	c     *client
	key   int
	token uint64
	// tag is the acquire's tag.
	tag   uint64
	lease time.Duration
	limit lockcore.Limit
	// until is when the client stops relying on the lock, by its own clock.
	until time.Duration
	// released is set once the client begins to release the lock. lost is set once the client knows
	// that the lock is gone, or has exited.
	released, lost bool
	renewalsLeft   int
}

// believedHeld reports whether the client may act on the lock.
func (l *lock) believedHeld() bool {
	return !l.released && !l.lost && !l.c.exited && l.c.mono() < l.until
}

// granted records a grant. It counts the lease from when the acquire was sent, because the client
// only knows that the lease began after that.
func (c *client) granted(k *call, r *wire.Reply) *lock {
	l := &lock{c: c, key: k.key, token: r.Token, tag: k.tag, lease: k.lease, limit: k.limit, until: k.sentAt + k.lease}
	c.locks = append(c.locks, l)
	c.w.holders[k.key] = append(c.w.holders[k.key], l)
	c.w.checkIssued(l)
	return l
}

// renew renews the lock once.
func (l *lock) renew(then func(kept bool)) {
	c := l.c
	c.start(&call{op: wire.OpKeep, key: l.key, token: l.token, lease: l.lease}).onDone(
		func(k *call, o outcome, _ *wire.Reply) {
			if o == outcomeDone {
				l.until = max(l.until, k.sentAt+l.lease)
			} else {
				l.lose()
			}
			then(o == outcomeDone)
		})
}

// lose forgets a lock that the client knows to be gone.
func (l *lock) lose() {
	l.lost = true
	l.c.dropLock(l)
}

func (c *client) dropLock(l *lock) {
	same := func(other *lock) bool { return other == l }
	c.locks = slices.DeleteFunc(c.locks, same)
	c.w.holders[l.key] = slices.DeleteFunc(c.w.holders[l.key], same)
}

// release releases the lock. The client stops relying on it before sending the request.
func (l *lock) release(then func()) {
	if l.released || l.lost {
		then()
		return
	}
	l.released = true
	c := l.c
	k := &call{op: wire.OpRelease, key: l.key, token: l.token}
	if c.named() && c.w.chance(0.1) {
		k = &call{op: wire.OpCancel, key: l.key, target: l.tag}
	}
	k.done = func(o outcome, _ *wire.Reply) {
		c.w.confirmedEnds[l.token] = o == outcomeDone
		c.dropLock(l)
		then()
	}
	c.start(k)
}

// releaseAtExpiry times the release to arrive as close as possible to the lease's expiry.
func (l *lock) releaseAtExpiry(then func()) {
	c := l.c
	left := time.Duration(float64(c.w.history.issued[l.token].at+l.lease-c.w.now) * c.rate)
	c.newTimer(max(0, left-c.w.net.latency*3/2+30*time.Microsecond), func() { l.release(then) })
}

// expire lets the lease expire instead of releasing the lock.
func (l *lock) expire(then func()) {
	c := l.c
	c.leftToExpire = append(c.leftToExpire, l.token)
	c.newTimer(max(0, l.until-c.mono())+c.w.between(0, 300*time.Millisecond), func() {
		l.lose()
		then()
	})
}

// resource is the data that a lock protects. It rejects an exclusive holder below any token that it
// has seen, and a shared holder below the greatest exclusive token.
type resource struct {
	greatest, greatestExclusive uint64
	version                     uint64
}

func (r *resource) admit(token uint64, limit lockcore.Limit) bool {
	if limit.Shared() {
		r.greatest = max(r.greatest, token)
		return token >= r.greatestExclusive
	}
	if token < r.greatest {
		return false
	}
	r.greatest, r.greatestExclusive = token, token
	return true
}

// write stores an update based on the version read. ok reports whether the token was accepted, and
// lost whether the update overwrote another client's write.
func (r *resource) write(token, read uint64) (ok, lost bool) {
	if !r.admit(token, lockcore.Exclusive) {
		return false, false
	}
	lost = r.version != read
	r.version++
	return true, lost
}

// use reads the resource, waits, and calls finishUse. The client checks its lock only at the start.
func (l *lock) use(then func()) {
	c := l.c
	r := &c.w.resources[l.key]
	if !l.believedHeld() || !r.admit(l.token, l.limit) {
		if l.believedHeld() {
			c.w.holderFenced(l)
		}
		then()
		return
	}
	read := r.version
	c.newTimer(c.w.between(0, l.lease/3), func() {
		l.finishUse(read)
		then()
	})
}

// finishUse accesses the resource for the second time. An exclusive holder writes it, and a shared
// holder reads it again. If the token is accepted, the version must still be the one read first.
func (l *lock) finishUse(read uint64) {
	w := l.c.w
	r := &w.resources[l.key]
	var ok, changed bool
	if l.limit.Shared() {
		ok, changed = r.admit(l.token, l.limit), r.version != read
	} else {
		ok, changed = r.write(l.token, read)
	}
	switch {
	case !ok:
		w.count(sometimesStaleWriteRejected)
	case changed:
		w.fail("fenced-resource", "%s accepts token %d of %s before and after another client's write",
			keyNames[l.key], l.token, l.c.name)
	}
}
