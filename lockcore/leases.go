package lockcore

// The leases are ordered in two steps. Each page knows a time before which none of its leases ends, and
// Table.leases is a heap of the pages by that time. Only when the time comes does the table search the
// page for its earliest lease. So most grants, renewals and releases touch neither the heap nor another
// lock, and a lease takes 16 bytes less than in a heap of its own.

// unknownSlot is page.earliest after that lease was renewed or has ended.
const unknownSlot uint8 = perPage

func (p *page) setLeasePlace(place int32) { p.leasePlace = place }

func (t *Table) leaseEnd(holder *lock) Instant { return t.locks.pageOf(holder).ends[holder.slot()] }

// scheduleLease sets the end of a holder's lease, whether or not it has one.
func (t *Table) scheduleLease(holder *lock, end Instant) {
	p, at, seq := t.locks.pageOf(holder), holder.slot(), t.nextDeadlineSeq()
	p.leased.add(at)
	p.ends[at], holder.seq = end, uint32(seq) //nolint:gosec // see seqOf
	if p.leasePlace == unplaced || end < p.due {
		t.setEarliest(p, at)
	} else if at == p.earliest {
		p.earliest = unknownSlot
	}
}

func (t *Table) dropLease(holder *lock) {
	p, at := t.locks.pageOf(holder), holder.slot()
	p.leased.remove(at)
	if p.leased == (slotSet{}) {
		t.leases.remove(p.leasePlace)
	} else if at == p.earliest {
		p.earliest = unknownSlot
	}
}

func (t *Table) setEarliest(p *page, at uint8) {
	p.earliest, p.due = at, p.ends[at]
	t.leases.set(p, p.leasePlace, p.due, t.seqOf(&p.locks[at]))
}

// leaseEndingBy returns the deadline of the page with the earliest lease, or nil if none ends by limit.
func (t *Table) leaseEndingBy(limit Instant) *deadline[*page] {
	for d := t.leases.first(); d != nil && d.at <= limit; d = t.leases.first() {
		if d.item.earliest != unknownSlot {
			return d
		}
		t.findEarliest(d.item)
	}
	return nil
}

func (t *Table) findEarliest(p *page) {
	first, end := unknownSlot, Never
	for at := range p.leased.all {
		if e := p.ends[at]; e < end || e == end && (first == unknownSlot || t.seqOf(&p.locks[at]) < t.seqOf(&p.locks[first])) {
			first, end = at, e
		}
	}
	t.setEarliest(p, first)
}

// seqOf returns the number of a holder's deadline. The lock stores only its low half, so the result is
// too great after 2^32 later deadlines. That can only reorder deadlines of the same nanosecond.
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
