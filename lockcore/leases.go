package lockcore

// The leases are ordered in two steps. Each page knows its earliest lease, and Table.leases is a heap
// of the pages. So only a change of a page's earliest lease costs anything: a search through the
// page's ends, which lie side by side. A heap of all leases would take 16 bytes more for each, and
// every step in it would wait for another lock's memory.

func (p *page) setLeasePlace(place int32) { p.leasePlace = place }

func (t *Table) leaseEnd(holder *lock) Instant { return t.locks.pageOf(holder).ends[holder.slot()] }

// scheduleLease sets the end of a holder's lease, whether or not it has one.
func (t *Table) scheduleLease(holder *lock, end Instant) {
	p, at, seq := t.locks.pageOf(holder), holder.slot(), t.nextDeadlineSeq()
	p.leased.add(at)
	p.ends[at], holder.seq = end, uint32(seq) //nolint:gosec // see seqOf
	if p.leasePlace == unplaced || end < p.ends[p.earliest] {
		p.earliest = at
		t.leases.set(p, p.leasePlace, end, seq)
	} else if at == p.earliest {
		t.schedulePage(p)
	}
}

func (t *Table) dropLease(holder *lock) {
	p, at := t.locks.pageOf(holder), holder.slot()
	p.leased.remove(at)
	if p.leased == (slotSet{}) {
		t.leases.remove(p.leasePlace)
	} else if at == p.earliest {
		t.schedulePage(p)
	}
}

// schedulePage finds the earliest lease of a page that has any, and moves the page in the heap.
func (t *Table) schedulePage(p *page) {
	first, end, body := uint8(perPage), Never, p.pageBody
	for at := range p.leased.all {
		if e := body.ends[at]; e < end || e == end && (first == perPage || t.seqOf(&body.locks[at]) < t.seqOf(&body.locks[first])) {
			first, end = at, e
		}
	}
	p.earliest = first
	t.leases.set(p, p.leasePlace, end, t.seqOf(&body.locks[first]))
}

// seqOf returns the number of a holder's deadline, of which the lock has only the low half. It is too
// great once 2^32 later deadlines were set. That can only reorder deadlines of the same nanosecond.
func (t *Table) seqOf(holder *lock) uint64 {
	return t.deadlineSeq - uint64(uint32(t.deadlineSeq)-holder.seq) //nolint:gosec // wraps on purpose
}

// allHolders iterates over the holders' slots. The order depends only on the calls to the table.
func (t *Table) allHolders(yield func(*lock) bool) {
	for _, p := range t.locks.pages {
		if p == nil {
			continue
		}
		for at := range p.leased.all {
			if !yield(&p.locks[at]) {
				return
			}
		}
	}
}
