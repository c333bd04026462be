package peer

import (
	"errors"
	"sync"
	"time"
)

// maxHasty is how many links to a peer may end within Config.Redial, one after the
// other, before it is no longer dialled at once. Two nodes that agree on the secret
// and on nothing else would otherwise link and part as fast as they can.
const maxHasty = 3

// yieldPart is the part of Config.Timeout for which an accepted link waits at most for
// one that this node dialled: so short that the peer's own handshake, which waits
// with it, is not over its time.
const yieldPart = 4

// errMoved: the configuration has no place for the link any more.
var errMoved = errors.New("the configuration of the peers has changed")

// slot is the place for the one link to a peer. All but calls is guarded by
// Links.mu.
type slot struct {
	addr string
	// calls is held during DialFailed and Up, so that a report that a peer cannot
	// be reached does not overtake, or meet, the link that proves the contrary.
	calls sync.Mutex

	listed   bool     // it is among the peers
	dialler  *dialler // of a listed peer
	diallers int      // that still run, a former one included
	link     *Link    // the last that claimed the slot, until after its Down
	claims   uint64   // how often that happened
	hasty    int      // links in a row that ended at once
}

// claim gives l the slot of its peer and sends away the link that had it, or says
// why l has to go: errDuplicate, errTaken, errMoved or ErrClosed. Self is what this
// node called itself in l's handshake.
func (ls *Links) claim(l *Link, self string) error {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.closed && !l.mine { // Close waits for a link that this node has dialled.
		return ErrClosed
	}
	s := ls.slots[l.addr]
	set := ls.settings.Load()
	if s == nil || !s.listed || set.self != self {
		return errMoved
	}
	if old := s.link; old != nil {
		if err := l.supersedes(old, set); err != nil {
			return err
		}
		old.Close(errReplaced)
		l.before = old
	}
	s.link = l
	s.claims++
	return nil
}

// supersedes decides between two links to the same peer, and says why l has to go
// if it does. Both nodes must come to the same end, each for itself; where they do
// not, because only one of them found the old link silent, both links end and they
// dial again.
func (l *Link) supersedes(old *Link, set *settings) error {
	switch {
	case old.ended(), old.silence() > 2*set.redial:
		return nil
	case l.incarnation != old.incarnation:
		// The old process speaks, so this is no later one but a second one. It must
		// not pass for a node that works.
		return errTaken
	case l.mine == old.mine, l.mine == (set.self < l.addr):
		return nil
	}
	return errDuplicate
}

// yield has an accepted link wait, for a moment, for the end of a handshake with the
// same peer that this node began, if that link would replace it: otherwise links
// dialled at the same moment would be up and down within a millisecond. The peer does
// not wait in turn, since its address is the greater one.
func (ls *Links) yield(addr string, set *settings) {
	if set.self > addr {
		return
	}
	var shaking chan struct{}
	ls.mu.Lock()
	if s := ls.slots[addr]; s != nil && s.dialler != nil {
		shaking = s.dialler.shaking
	}
	ls.mu.Unlock()
	if shaking == nil {
		return
	}
	moment := time.NewTimer(min(set.redial, set.timeout/yieldPart))
	defer moment.Stop()
	select {
	case <-shaking:
	case <-moment.C:
	case <-ls.ctx.Done():
	}
}

// leave frees the slot of a link that has ended, if no other link has taken it, and
// has the peer dialled.
func (ls *Links) leave(l *Link) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	s := ls.slots[l.addr]
	if s == nil || s.link != l {
		return
	}
	s.link = nil
	s.hasty++
	if l.lasted() >= ls.settings.Load().redial {
		s.hasty = 0
	}
	if s.dialler != nil {
		s.dialler.linkEnded()
	}
	ls.forget(s)
}

// forget drops a slot that nothing uses any more. It is called with mu held.
func (ls *Links) forget(s *slot) {
	if !s.listed && s.link == nil && s.diallers == 0 {
		delete(ls.slots, s.addr)
	}
}

// list makes addr a peer, and starts to dial it unless that is being done. It is
// called with mu held.
func (ls *Links) list(addr string) {
	s := ls.slots[addr]
	if s == nil {
		s = &slot{addr: addr}
		ls.slots[addr] = s
	}
	if s.listed {
		return
	}
	s.listed = true
	s.hasty = 0
	s.dialler = newDialler(ls, s)
	s.diallers++
	ls.running.Go(s.dialler.run)
}

// unlist ends what there is of a peer. It is called with mu held.
func (ls *Links) unlist(s *slot, why error) {
	s.listed = false
	if s.dialler != nil {
		s.dialler.stop()
		s.dialler = nil
	}
	switch {
	case s.link == nil:
	case why == ErrClosed:
		s.link.finish()
	default:
		s.link.Close(why)
	}
	ls.forget(s)
}

// callsTo is the lock to be held during calls about l's address. A slot stays as
// long as it has a link.
func (ls *Links) callsTo(l *Link) *sync.Mutex {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return &ls.slots[l.addr].calls
}
