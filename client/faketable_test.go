package client_test

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// table is a minimal lock table that follows the protocol. It is guarded by cluster.mu.
type table struct {
	token uint64
	locks map[string]*lock
	// grants maps every token ever granted to its client.
	grants     map[uint64]string
	grace      time.Duration
	maxLease   time.Duration
	maxWaiters int
	granted    int // number of grants
}

type lock struct {
	key        string
	token      uint64
	owner      acquireID
	since, end time.Time
	queue      []*waiter
}

// acquireID identifies a resendable acquire.
type acquireID struct {
	client string
	tag    uint64
}

type waiter struct {
	acquireID
	lease time.Duration
	// waitEnd and graceEnd are zero if there is no such deadline.
	waitEnd, graceEnd time.Time
	sessions          []*session
}

func (w *waiter) disconnected() bool { return len(w.sessions) == 0 }

func newTable() *table {
	return &table{
		token: 1 << 60, locks: make(map[string]*lock), grants: make(map[uint64]string),
		grace: 5 * time.Second, maxLease: time.Hour, maxWaiters: 1000,
	}
}

func (t *table) lockOf(key string) *lock {
	l := t.locks[key]
	if l == nil {
		l = &lock{key: key}
		t.locks[key] = l
	}
	return l
}

func (t *table) deleteIfIdle(l *lock) {
	if l.token == 0 && len(l.queue) == 0 {
		delete(t.locks, l.key)
	}
}

func (l *lock) waiting(id acquireID) *waiter {
	i := slices.IndexFunc(l.queue, func(w *waiter) bool { return w.acquireID == id })
	if i < 0 {
		return nil
	}
	return l.queue[i]
}

func (l *lock) remove(w *waiter) {
	l.queue = slices.DeleteFunc(l.queue, func(other *waiter) bool { return other == w })
}

// apply executes a request that has a key.
func (t *table) apply(s *session, r *wire.Request) {
	l := t.lockOf(string(r.Key))
	defer t.deleteIfIdle(l)
	switch r.Op {
	case wire.OpAcquire:
		t.acquire(s, l, r)
	case wire.OpRelease:
		if s.owns(l, r) {
			t.free(l)
			s.answer(r, &wire.Reply{Kind: wire.KindReleased, Token: r.Token})
			t.grantNext(l)
		}
	case wire.OpKeep:
		if s.owns(l, r) {
			l.end = time.Now().Add(r.Lease)
			s.answer(r, &wire.Reply{Kind: wire.KindKept, Token: r.Token})
		}
	case wire.OpCancel:
		t.cancel(l, acquireID{s.client, r.Target})
		s.answer(r, &wire.Reply{Kind: wire.KindCancelled, Target: r.Target})
	case wire.OpQuery:
		t.query(s, l, r)
	case wire.OpWho:
		t.who(s, l, r)
	}
}

func (t *table) acquire(s *session, l *lock, r *wire.Request) {
	id := acquireID{s.client, r.Tag}
	same := l.waiting(id)
	switch {
	case r.Lease > t.maxLease:
		s.refuse(r, wire.CodeBadLease)
	case same != nil:
		t.resumeWaiter(s, l, same, r)
	case l.token != 0 && l.owner == id && s.client != "" && r.Tag != 0:
		if end := time.Now().Add(r.Lease); end.After(l.end) {
			l.end = end
		}
		s.grant(r.Tag, l)
	case l.token == 0:
		t.hold(l, id, r.Lease)
		s.grant(r.Tag, l)
	case r.Wait <= 0:
		s.timeOut(r.Tag, l.key)
	case len(l.queue) >= t.maxWaiters:
		s.refuse(r, wire.CodeTooManyWaiters)
	default:
		w := &waiter{acquireID: id, lease: r.Lease, waitEnd: waitEnd(r.Wait), sessions: []*session{s}}
		l.queue = append(l.queue, w)
	}
}

func waitEnd(wait time.Duration) time.Time {
	if wait == wire.Forever {
		return time.Time{}
	}
	return time.Now().Add(wait)
}

func (t *table) resumeWaiter(s *session, l *lock, w *waiter, r *wire.Request) {
	if !slices.Contains(w.sessions, s) {
		w.sessions = append(w.sessions, s)
	}
	w.graceEnd, w.lease = time.Time{}, r.Lease
	switch {
	case l.token == 0:
		t.grantWaiter(l, w)
	case r.Wait <= 0:
		t.timeOut(l, w)
	default:
		w.waitEnd = waitEnd(r.Wait)
	}
}

func (t *table) hold(l *lock, id acquireID, lease time.Duration) {
	t.token++
	t.granted++
	l.token, l.owner, l.end = t.token, id, time.Now().Add(lease)
	l.since = time.Now()
	t.grants[l.token] = id.client
}

func (t *table) grantWaiter(l *lock, w *waiter) {
	l.remove(w)
	t.hold(l, w.acquireID, w.lease)
	for _, s := range w.sessions {
		s.grant(w.tag, l)
	}
}

func (t *table) timeOut(l *lock, w *waiter) {
	l.remove(w)
	for _, s := range w.sessions {
		s.timeOut(w.tag, l.key)
	}
}

func (t *table) free(l *lock) { l.token, l.owner, l.end = 0, acquireID{}, time.Time{} }

// grantNext grants a free lock to the first connected waiter.
func (t *table) grantNext(l *lock) {
	for _, w := range l.queue {
		if !w.disconnected() {
			t.grantWaiter(l, w)
			return
		}
	}
}

func (t *table) cancel(l *lock, id acquireID) {
	if w := l.waiting(id); w != nil {
		l.remove(w)
	}
	if l.token != 0 && l.owner == id {
		t.free(l)
		t.grantNext(l)
	}
}

func (t *table) query(s *session, l *lock, r *wire.Request) {
	reply := &wire.Reply{Kind: wire.KindQueried, Token: l.token, Waiters: len(l.queue)}
	if l.token != 0 {
		reply.Left = time.Until(l.end)
	}
	s.answer(r, reply)
}

func (t *table) who(s *session, l *lock, r *wire.Request) {
	reply := &wire.Reply{Kind: wire.KindWho, Token: l.token, Name: []byte(wire.ClientName(l.owner.client))}
	if l.token != 0 {
		reply.Holders, reply.Age = 1, time.Since(l.since)
	}
	s.answer(r, reply)
}

// disconnect detaches a session from all its waiters.
func (t *table) disconnect(s *session) {
	for _, l := range t.locks {
		for _, w := range slices.Clone(l.queue) {
			t.detach(l, w, s)
		}
		t.deleteIfIdle(l)
	}
}

func (t *table) detach(l *lock, w *waiter, s *session) {
	if !slices.Contains(w.sessions, s) {
		return
	}
	w.sessions = slices.DeleteFunc(slices.Clone(w.sessions), func(other *session) bool { return other == s })
	switch {
	case !w.disconnected():
	case w.client == "" || w.tag == 0:
		l.remove(w)
	default:
		w.graceEnd = time.Now().Add(t.grace)
	}
}

// disconnectAll disconnects every waiter, as a failover does.
func (t *table) disconnectAll() {
	for _, l := range t.locks {
		for _, w := range l.queue {
			w.sessions, w.graceEnd = nil, time.Now().Add(t.grace)
		}
	}
}

// due returns the next deadline with its lock and waiter. The waiter is nil for a lease.
func (t *table) due() (at time.Time, l *lock, w *waiter) {
	earlier := func(end time.Time) bool { return !end.IsZero() && (at.IsZero() || end.Before(at)) }
	for _, lock := range t.locks {
		if earlier(lock.end) {
			at, l, w = lock.end, lock, nil
		}
		for _, waiting := range lock.queue {
			for _, end := range []time.Time{waiting.waitEnd, waiting.graceEnd} {
				if earlier(end) {
					at, l, w = end, lock, waiting
				}
			}
		}
	}
	return at, l, w
}

// expire processes the due deadlines and returns the time until the next, or -1.
func (t *table) expire() (next time.Duration) {
	for {
		at, l, w := t.due()
		switch {
		case at.IsZero():
			return -1
		case at.After(time.Now()):
			return time.Until(at)
		case w == nil:
			t.free(l)
			t.grantNext(l)
		case at.Equal(w.waitEnd):
			t.timeOut(l, w)
		default:
			l.remove(w)
		}
		t.deleteIfIdle(l)
	}
}
