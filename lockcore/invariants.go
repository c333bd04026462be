package lockcore

import (
	"fmt"
	"slices"
)

// Check verifies the table's invariants between two calls. It visits every lock and waiter, so it
// is meant for tests. An error starts with the name of the broken invariant.
func (t *Table) Check() error {
	c := checker{t: t}
	for l := range t.locks.all {
		c.lock(string(c.t.key(l)), l)
	}
	for conn, a := range t.targets.m {
		c.targetsOf(conn, a)
	}
	for holder := range t.shortened.m {
		c.assert(holder.held(), "no-leak: a lock that has ended is noted as shortened")
	}
	c.sharedTotals()
	for _, p := range t.locks.pages {
		if p != nil {
			c.owners(p)
			c.leases(p)
		}
	}
	c.heaps()
	c.assert(c.demandBytes == t.demandBytes, "no-leak: the demands take %d bytes, and %d are counted", c.demandBytes, t.demandBytes)
	c.assert(c.waiterNotes == t.waiterNotes, "no-leak: the notes of waiters take %d bytes, and %d are counted", c.waiterNotes, t.waiterNotes)
	kept := t.locks.size() - c.shares
	c.assert(kept == t.locks.count+len(t.forgotten), "no-leak: %d locks in pages, %d known and %d just forgotten",
		kept, t.locks.count, len(t.forgotten))
	taken := t.locks.recountBytes()
	c.assert(taken == t.locks.bytes, "no-leak: the locks take %d bytes, and %d are counted", taken, t.locks.bytes)
	text := t.locks.recountText() - t.forgottenText() + c.waiterText + c.holderNotes + c.waiterNotes
	c.assert(text == t.TextBytes(), "no-leak: the keys and owners have %d bytes, and %d are counted", text, t.TextBytes())
	c.assert(len(t.acquires.m) == c.resendable, "no-leak: %d acquires indexed, %d wait", len(t.acquires.m), c.resendable)
	c.assert(c.waiting == t.waiters, "no-leak: %d waiters counted, %d wait", t.waiters, c.waiting)
	c.assert(c.contended == len(t.queues), "no-leak: %d locks listed as waited for, %d are", len(t.queues), c.contended)
	c.assert(c.byWaiter == c.byConn, "no-leak: %d reply targets by waiter, %d by connection", c.byWaiter, c.byConn)
	return c.err
}

type checker struct {
	t   *Table
	err error
	// Totals to compare with the table's own counters.
	held, contended            int // locks
	demandBytes, waiterText    int
	holderNotes, waiterNotes   int
	leasedPages                int
	waiting, timed, resendable int // waiters
	byWaiter, byConn           int // reply targets

	groups, shares, resendableShares, sharedWaiters int
}

func (c *checker) assert(ok bool, format string, args ...any) {
	if !ok && c.err == nil {
		c.err = fmt.Errorf(format, args...)
	}
}

func (c *checker) lock(key string, l *lock) {
	c.assert(c.t.locks.find(c.t.key(l)) == l, "no-leak: key %q is not found", key)
	if l.hasGroup() {
		c.group(key, l)
	} else if l.held() {
		c.holder(key, l)
	}
	if l.hasWaiters() {
		c.queue(key, l)
	}
	c.assert(!l.unused(), "no-leak: %q is neither held nor waited for", key)
}

func (c *checker) holder(key string, l *lock) {
	c.held++
	if owner := c.t.locks.owner(l); owner != nil {
		c.holderNotes += owner.noteBytes()
	}
	c.assert(c.t.locks.owner(l) != nil && l.lease > 0, "one-holder: %q has no owner or lease", key)
}

func (c *checker) group(key string, l *lock) {
	g := c.t.group(l)
	c.groups++
	c.assert(l.token == g.newest().token, "one-holder: %q does not have its greatest token", key)
	for s := g.after(0); s != nil; s = g.after(s.token) {
		c.shares++
		c.holder(key, s.slot)
		c.assert(Limit(g.size) <= s.limit, "one-holder: %q has %d holders, and one tolerates %d", key, g.size, s.limit)
		c.assert(s.token == s.slot.token && s.end == c.t.leaseEnd(s.slot), "one-holder: a share of %q differs from its slot", key)
		c.assert(s.summary == s.summarise(), "one-holder: the group of %q has a wrong summary", key)
		if owner := c.t.locks.owner(s.slot); resendable(owner, s.slot.tag) {
			c.resendableShares++
			c.assert(c.t.holderByAcquire(l, owner, s.slot.tag) == s.slot, "no-leak: a holder of %q is not indexed", key)
		}
	}
}

func (c *checker) sharedTotals() {
	counted := [...]int{len(c.t.groups.m), c.t.shares, len(c.t.sharedAcquires.m), c.t.sharedWaiters}
	found := [...]int{c.groups, c.shares, c.resendableShares, c.sharedWaiters}
	c.assert(counted == found, "no-leak: %v groups, shares, resendable shares and shared waiters, want %v", counted, found)
}

func (c *checker) queue(key string, l *lock) {
	q := c.t.queue(l)
	c.contended++
	c.assert(q.lock == l, "no-leak: %q is not listed as waited for", key)
	c.assert(q.size() > 0, "no-leak: %q has an empty queue", key)
	c.assert(c.t.nextInTurn(l) == nil || slices.Contains(c.t.unblocked, key), "no-stall: %q has room for its first connected waiter", key)
	inLine, arrival := 0, uint64(0)
	for w := q.first; w != nil; w = w.next {
		c.assert(w.arrival > arrival, "fifo: %q is out of order", key)
		c.assert(w.next != nil || q.last == w, "fifo: the last waiter for %q is not the last", key)
		c.assert(w.reconnectedPlace == unplaced, "fifo: a waiter for %q is queued twice", key)
		arrival = w.arrival
		inLine++
		c.waiter(l, w)
	}
	for i := range q.reconnected.heap {
		w := q.reconnected.heap[i].item
		c.assert(w.reconnectedPlace == int32(i), "fifo: a reconnected waiter for %q is in the wrong place", key)
		inLine++
		c.waiter(l, w)
	}
	for _, offered := range q.offers.heap {
		w := offered.item.waiter
		c.assert(q.hasOffer(w) && w.disconnected(), "no-leak: an offer for %q will not end", key)
		c.waiter(l, w)
	}
	skipped := 0
	for w := q.firstSkipped; w != nil; w = w.next {
		c.assert(w.skipped() && w.disconnected(), "fifo: a connected waiter for %q is skipped", key)
		skipped++
		c.waiter(l, w)
	}
	c.assert(inLine == q.inLine() && skipped == q.skipped, "no-leak: %q miscounts its waiters", key)
}

func (c *checker) waiter(l *lock, w *waiter) {
	c.waiting++
	c.waiterText += c.t.textOf(w)
	c.waiterNotes += w.owner.noteBytes()
	c.demandBytes += c.t.demandOf(w).Bytes()
	c.assert(w.disconnected() == (w.targets == nil), "no-leak: a waiter for %q is wrong about its connections", c.t.key(l))
	if w.limit.Shared() {
		c.sharedWaiters++
	}
	c.assert(w.lock == l.id, "no-leak: a waiter in the wrong queue")
	if resendable(w.owner, w.tag) {
		c.resendable++
		c.assert(c.t.acquires.m[idOf(l, w.owner, w.tag)] == w, "no-leak: a resendable acquire is not indexed")
	}
	if at := min(w.waitEnd, w.graceEnd); at != Never {
		c.timed++
		c.assert(w.place != unplaced && c.t.waits.heap[w.place].item == w && c.t.waits.heap[w.place].at == at,
			"no-leak: a wait will not end when it should")
	}
	for rt := w.targets; rt != nil; rt = rt.nextOfWaiter {
		c.byWaiter++
		c.assert(rt.waiter == w, "no-leak: a reply target belongs to another waiter")
	}
}

func (c *checker) targetsOf(conn Conn, rt *replyTarget) {
	var prev *replyTarget
	for ; rt != nil; rt = rt.nextOfConn {
		c.byConn++
		c.assert(rt.conn == conn && rt.prevOfConn == prev, "no-leak: the reply targets of a connection are mislinked")
		prev = rt
	}
}

// size counts the locks.
func (s *slab) size() (locks int) {
	for _, p := range s.pages {
		if p != nil {
			locks += int(p.used)
		}
	}
	return locks
}

// recountBytes computes slab.bytes from scratch.
func (s *slab) recountBytes() (bytes int) {
	for _, p := range s.pages {
		if p == nil {
			continue
		}
		bytes += p.bytes()
		for at := range p.taken.all {
			if length := len(s.key(&p.locks[at])); length > maxShortKey {
				bytes += longKeyBytes(length)
			}
		}
	}
	return bytes
}

// recountText computes slab.textBytes from scratch.
func (s *slab) recountText() (bytes int) {
	for _, p := range s.pages {
		if p == nil {
			continue
		}
		for at := range p.taken.all {
			l := &p.locks[at]
			bytes += len(s.key(l))
			if l.exclusive() {
				bytes += s.owner(l).textBytes()
			}
		}
	}
	return bytes
}

func (c *checker) owners(p *page) {
	var holds [perPage]uint8
	for at := range p.locks {
		if l := &p.locks[at]; l.held() && !l.hasGroup() {
			holds[l.owner]++
		}
	}
	c.assert(p.owned == holds, "no-leak: a page miscounts the locks of its owners")
	for i, owner := range p.owners {
		c.assert((owner == nil) == (holds[i] == 0), "no-leak: a page keeps an owner of no lock")
	}
}

func (c *checker) leases(p *page) {
	var holders slotSet
	for at := range p.taken.all {
		if p.locks[at].exclusive() {
			holders.add(at)
		}
	}
	c.assert(p.leased == holders, "one-holder: the leases of a page are not those of its holders")
	if holders == (slotSet{}) {
		return
	}
	c.leasedPages++
	scheduled := p.leasePlace != unplaced && c.t.leases.heap[p.leasePlace].item == p && c.t.leases.heap[p.leasePlace].at == p.due
	exact := p.earliest == unknownSlot || p.locks[p.earliest].exclusive() && p.ends[p.earliest] == p.due
	c.assert(scheduled && exact, "one-holder: the earliest lease of a page is misplaced")
	for at := range holders.all {
		c.assert(p.ends[at] >= p.due, "no-leak: a lease will not end when it should")
	}
}

func (c *checker) heaps() {
	c.assert(c.t.holders == c.held, "one-holder: %d leases, %d held", c.t.holders, c.held)
	c.assert(len(c.t.leases.heap) == c.leasedPages, "one-holder: %d pages scheduled, %d have leases", len(c.t.leases.heap), c.leasedPages)
	c.assert(len(c.t.waits.heap) == c.timed, "no-leak: %d wait deadlines, want %d", len(c.t.waits.heap), c.timed)
}
