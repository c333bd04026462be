package lockcore

// slab allocates locks in pages, so that the garbage collector sees pages instead of millions of
// locks. Scanning each lock and key would delay replies by a tenth of a second. An empty page is
// freed, but one long lease pins its page.
type slab struct {
	// pages is indexed by page number. Page 0 is always nil, so that no lock has the ID 0.
	pages []*page
	// open lists the pages that are partly used.
	open []*page
	// empty is a page kept for the next lock, or nil.
	empty *page
	// bytes estimates the memory of all pages and their locks.
	bytes int
	// vacant lists the numbers of freed pages.
	vacant []uint32

	keys keyStore
	// keyRoom is the part of bytes that covers the key store.
	keyRoom int
	// textBytes is the total length of each lock's key and of its owner's strings.
	textBytes int
}

func newSlab() slab { return slab{pages: make([]*page, 1)} }

// at returns the lock with the ID, which must exist.
func (s *slab) at(id uint32) *lock { return &s.pages[id/perPage].locks[id%perPage] }

func (s *slab) pageOf(l *lock) *page { return s.pages[l.id/perPage] }

// key returns the lock's key without copying it. The caller must not modify it.
func (s *slab) key(l *lock) []byte {
	return s.keys.key(s.pageOf(l).cells[l.slot()], l.padding)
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
	l.id = p.number*perPage + uint32(at)
	p.cells[at], l.padding = s.keys.add(key)
	s.textBytes += len(key)
	if len(key) > maxShortKey {
		s.countLongKey(p, len(key))
	}
	return l
}

// free releases a lock's slot. Its key may be overwritten from now on.
func (s *slab) free(l *lock) {
	p := s.pageOf(l)
	if p.used == perPage {
		s.addOpen(p)
	}

	cell := p.cells[l.slot()]
	length := len(s.keys.key(cell, l.padding))
	s.textBytes -= length
	if length > maxShortKey {
		s.countKeyRoom(-longKeyBytes(length))
	}
	s.keys.remove(cell)

	p.taken.remove(l.slot())
	*l = lock{}
	p.used--
	if p.used == 0 {
		s.closePage(p)
	}
}

// openPage adds an empty page to the open list.
func (s *slab) openPage() {
	p := s.empty
	s.empty = nil
	if p == nil {
		p = &page{locks: new([perPage]lock), ends: new([perPage]Instant), leasePlace: unplaced}
		s.bytes += pageBytes
		s.keyRoom += pageKeyRoom
		if last := len(s.vacant) - 1; last >= 0 {
			p.number = s.vacant[last]
			s.vacant = s.vacant[:last]
			s.pages[p.number] = p
		} else {
			p.number = uint32(len(s.pages)) //nolint:gosec // the number of locks fits a uint32
			s.pages = append(s.pages, p)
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
	s.bytes -= p.bytes()
	s.keyRoom -= pageKeyRoom
	s.pages[p.number] = nil
	s.vacant = append(s.vacant, p.number)
}
