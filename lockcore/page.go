package lockcore

import (
	"math/bits"
	"slices"
)

// perPage is the number of locks in a page. Garbage collection takes a third as long with 128 as
// with 64. With larger pages, one long lease would pin even more memory.
//
// Reliance: The allocator keeps its size classes. A page fills its classes exactly. Only memory depends on
// it. See TestLockTakesLittleMoreThanItsKey.
const perPage = 128

// page is a block of slots for locks, with everything that they refer to.
type page struct {
	// locks and ends have no pointers, because scanning them would triple the time for garbage
	// collection. Each fills one of the allocator's size classes, so nothing is lost to rounding.
	locks *[perPage]lock
	// ends has the end of each holder's lease. It is apart from the locks, so that a search for the
	// earliest reads few cache lines.
	ends *[perPage]Instant
	// taken has the slots in use. leased has the slots that belong to holders.
	taken, leased slotSet
	// owners lists the holders of the page's locks. A nil element is vacant.
	owners []*Owner
	// While the page is in Table.leases, no lease ends before due. earliest is the slot whose lease
	// ends then, or unknownSlot.
	due      Instant
	earliest uint8
	// used is the size of taken.
	used   uint8
	number uint32
	// place is the page's index in slab.open, and leasePlace its index in Table.leases.
	place, leasePlace int32
	// hadLongKey reports whether the page has had a key above maxShortKey, and so counts longBytes.
	hadLongKey bool
	// owned counts the locks of each owner.
	owned [perPage]uint8
	// cells has the address of each lock's key. Inside the lock, alignment would double its size.
	cells [perPage]keyCell
}

// wordBits is the size of one word of a slotSet.
const wordBits = 64

// slotSet has one bit for each slot of a page.
type slotSet [perPage / wordBits]uint64

func (s *slotSet) add(at uint8)    { s[at/wordBits] |= 1 << (at % wordBits) }
func (s *slotSet) remove(at uint8) { s[at/wordBits] &^= 1 << (at % wordBits) }

// all iterates over the slots in ascending order.
func (s *slotSet) all(yield func(at uint8) bool) {
	for i := range s {
		for word := s[i]; word != 0; word &= word - 1 {
			if !yield(uint8(i*wordBits+bits.TrailingZeros64(word)) % perPage) { //nolint:gosec // below perPage
				return
			}
		}
	}
}

// alloc claims the first free slot, which is the likeliest to be in the CPU cache. The page must not
// be full.
func (p *page) alloc() uint8 {
	word := 0
	for p.taken[word] == ^uint64(0) {
		word++
	}
	at := uint8(word*wordBits + bits.TrailingZeros64(^p.taken[word])) //nolint:gosec // below perPage
	p.taken.add(at)
	p.used++
	return at
}

// owner returns the owner of a held lock.
func (s *slab) owner(l *lock) *Owner { return s.pageOf(l).owners[l.owner] }

// setOwner records a lock's owner. A page lists each owner only once, so the garbage collector
// follows one pointer per client instead of one per lock.
func (s *slab) setOwner(l *lock, owner *Owner) {
	p := s.pageOf(l)
	at := slices.Index(p.owners, owner)
	if at < 0 {
		at = slices.Index(p.owners, nil)
		if at < 0 {
			at = len(p.owners)
			p.owners = append(p.owners, nil)
			s.bytes += ownerBytes
		}
		p.owners[at] = owner
	}
	p.owned[at]++
	s.textBytes += owner.textBytes()
	l.owner = uint8(at) //nolint:gosec // below perPage
}

// clearOwner undoes setOwner. The page drops an owner along with its last lock.
func (s *slab) clearOwner(l *lock) {
	p := s.pageOf(l)
	s.textBytes -= p.owners[l.owner].textBytes()
	p.owned[l.owner]--
	if p.owned[l.owner] == 0 {
		p.owners[l.owner] = nil
	}
}
