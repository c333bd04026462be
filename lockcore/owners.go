package lockcore

import "slices"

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
