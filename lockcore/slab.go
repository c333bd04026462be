package lockcore

import (
	"math/bits"
	"slices"
)

// perPage is the number of locks in a page. Garbage collection takes a third as long with 128 as
// with 64. With larger pages, one long lease would pin even more memory.
const perPage = 128

// wordBits is the size of one word of page.taken.
const wordBits = 64

// slab allocates locks in pages, so that the garbage collector sees pages instead of millions of
// locks. Scanning each lock and key would delay replies by a tenth of a second. An empty page is
// freed, but one long lease pins its page.
type slab struct {
	// pages is indexed by page number. Page 0 is always nil, so that no lock has the ID 0.
	pages []*page
	// refs holds each page's pointers. Pages themselves have none, because scanning them would
	// triple the time for garbage collection.
	refs []pageRefs
	// vacant lists the numbers of freed pages.
	vacant []uint32
	// open lists the pages that are partly used.
	open []*page
	// empty is a page kept for the next lock, or nil.
	empty *page
	// bytes estimates the memory of all pages and their locks.
	bytes int
}

// pageRefs holds the pointers of one page's locks.
type pageRefs struct {
	// long holds the keys that are too long to be inline. It is nil until one is needed.
	long *[perPage][]byte
	// owners lists the holders of the page's locks. A nil element is vacant.
	owners []*Owner
}

type page struct {
	// taken has one bit per slot in use, and used is their count.
	taken [perPage / wordBits]uint64
	used  uint8
	// owned counts the locks of each owner.
	owned  [perPage]uint8
	number uint32
	// place is the page's index in slab.open.
	place int32
	locks [perPage]lock
}

// alloc claims a free slot and returns its index. The page must not be full.
func (p *page) alloc() int {
	word := 0
	for p.taken[word] == ^uint64(0) {
		word++
	}
	bit := bits.TrailingZeros64(^p.taken[word])
	p.taken[word] |= 1 << bit
	p.used++
	return word*wordBits + bit
}

func newSlab() slab { return slab{pages: make([]*page, 1), refs: make([]pageRefs, 1)} }

func (s *slab) pageCount() int { return len(s.pages) - 1 - len(s.vacant) }

// at returns the lock with the ID, which must exist.
func (s *slab) at(id uint32) *lock { return &s.pages[id/perPage].locks[id%perPage] }

// key returns the lock's key without copying it. The caller must not modify it.
func (s *slab) key(l *lock) []byte {
	if l.size <= maxInlineKey {
		return l.inline[:l.size:l.size]
	}
	return s.refs[l.id/perPage].long[l.id%perPage]
}

// alloc returns a new lock with only its ID and key set.
func (s *slab) alloc(key []byte) *lock {
	if len(s.open) == 0 {
		s.openPage()
	}
	p := s.open[len(s.open)-1]
	at := p.alloc()
	if p.used == perPage {
		s.open[len(s.open)-1] = nil
		s.open = s.open[:len(s.open)-1]
	}
	l := &p.locks[at]
	l.id = p.number*perPage + uint32(at) //nolint:gosec // below perPage
	if len(key) <= maxInlineKey {
		l.size = uint8(copy(l.inline[:], key)) //nolint:gosec // at most maxInlineKey
		return l
	}
	l.size = maxInlineKey + 1
	r := &s.refs[p.number]
	if r.long == nil {
		r.long = new([perPage][]byte)
		s.bytes += longBytes
	}
	r.long[at] = append([]byte(nil), key...)
	s.bytes += cap(r.long[at])
	return l
}

// free releases a lock's slot. Its key may be overwritten from now on.
func (s *slab) free(l *lock) {
	p, at := s.pages[l.id/perPage], l.id%perPage
	if p.used == perPage {
		s.addOpen(p)
	}
	p.locks[at] = lock{}
	if long := s.refs[p.number].long; long != nil {
		s.bytes -= cap(long[at])
		long[at] = nil
	}
	p.taken[at/wordBits] &^= 1 << (at % wordBits)
	if p.used--; p.used == 0 {
		s.closePage(p)
	}
}

// inNextPage reports whether l is in the page that the next alloc will use.
func (s *slab) inNextPage(l *lock) bool {
	last := len(s.open) - 1
	return last >= 0 && s.open[last].number == l.id/perPage
}

// openPage adds an empty page to the open list.
func (s *slab) openPage() {
	p := s.empty
	s.empty = nil
	if p == nil {
		p = &page{}
		s.bytes += pageBytes
		if last := len(s.vacant) - 1; last >= 0 {
			p.number = s.vacant[last]
			s.vacant = s.vacant[:last]
			s.pages[p.number] = p
		} else {
			p.number = uint32(len(s.pages)) //nolint:gosec // the number of locks fits a uint32
			s.pages = append(s.pages, p)
			s.refs = append(s.refs, pageRefs{})
		}
	}
	s.addOpen(p)
}

func (s *slab) addOpen(p *page) {
	p.place = int32(len(s.open)) //nolint:gosec // see openPage
	s.open = append(s.open, p)
}

// closePage removes an empty page from the open list. It keeps one such page and frees the rest.
func (s *slab) closePage(p *page) {
	last := len(s.open) - 1
	moved := s.open[last]
	s.open[p.place], moved.place = moved, p.place
	s.open[last] = nil
	s.open = s.open[:last]
	if s.empty == nil {
		s.empty = p
		return
	}
	s.bytes -= pageBytes + s.refs[p.number].bytes()
	s.pages[p.number], s.refs[p.number] = nil, pageRefs{}
	s.vacant = append(s.vacant, p.number)
}

// owner returns the owner of a held lock.
func (s *slab) owner(l *lock) *Owner { return s.refs[l.id/perPage].owners[l.owner] }

// setOwner records a lock's owner. A page lists each owner only once, so the garbage collector
// follows one pointer per client instead of one per lock.
func (s *slab) setOwner(l *lock, owner *Owner) {
	p, r := s.pages[l.id/perPage], &s.refs[l.id/perPage]
	at := slices.Index(r.owners, owner)
	if at < 0 {
		at = slices.Index(r.owners, nil)
		if at < 0 {
			at = len(r.owners)
			r.owners = append(r.owners, nil)
			s.bytes += ownerBytes
		}
		r.owners[at] = owner
	}
	p.owned[at]++
	l.owner = uint8(at) //nolint:gosec // below perPage
}

// clearOwner undoes setOwner. The page drops an owner along with its last lock.
func (s *slab) clearOwner(l *lock) {
	p := s.pages[l.id/perPage]
	if p.owned[l.owner]--; p.owned[l.owner] == 0 {
		s.refs[l.id/perPage].owners[l.owner] = nil
	}
}
