package peer

import (
	"errors"
	"sync"
	"time"
)

// maxShortLinks is how many links in a row may end within Config.Redial before the dialler pauses.
// Otherwise two nodes that agree only on the secret would reconnect in a tight loop.
const maxShortLinks = 3

// ownDialDivisor limits awaitOwnDial to a fraction of Config.Timeout, so that the peer's handshake
// does not time out meanwhile.
const ownDialDivisor = 4

var errReconfigured = errors.New("the configuration of the peers has changed")

// slot is the state of one peer. Links.mu guards the fields below handlerMu.
type slot struct {
	addr string
	// handlerMu is held during DialFailed and Up, so that a stale DialFailed cannot follow an Up.
	handlerMu sync.Mutex

	dialler    *dialler // nil after the peer is removed
	diallers   int      // running diallers, including stopped ones
	link       *Link    // the link registered last, until its Down has returned
	epoch      uint64   // grows with each registered link
	shortLinks int      // see maxShortLinks
	clones     []string // the incarnations that claim the address but do not listen there, oldest first
}

// listed reports whether the peer is in the current configuration.
func (s *slot) listed() bool { return s.dialler != nil }

// register makes l the link to its peer and closes the previous link. self is the address that this
// node used in the handshake. The errors are errDuplicate, errAddressTaken, errReconfigured and
// ErrClosed.
func (ls *Links) register(l *Link, self string) error {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.closed && !l.outbound { // Close waits for a link that this node has dialled.
		return ErrClosed
	}
	s := ls.slots[l.addr]
	cfg := ls.config.Load()
	if s == nil || !s.listed() || cfg.Self != self {
		return errReconfigured
	}
	if err := s.admit(l); err != nil {
		return err
	}
	if old := s.link; old != nil {
		if err := l.supersedes(old, cfg); err != nil {
			return err
		}
		old.Close(errReplaced)
		l.predecessor = old
	}
	s.link, l.slot = l, s
	s.epoch++
	return nil
}

// supersedes returns nil if l replaces old, and otherwise the reason why not. Both nodes decide on
// their own. They disagree only if just one finds old silent; then both links end and they redial.
func (l *Link) supersedes(old *Link, cfg *Config) error {
	switch {
	case old.ended(), old.silence() > 2*cfg.Redial:
		return nil
	case l.incarnation != old.incarnation:
		// The old process is alive, so this is a second process and not a restart.
		return errAddressTaken
	case l.outbound == old.outbound, l.outbound == (cfg.Self < l.addr):
		return nil
	}
	return errDuplicate
}

// awaitOwnDial briefly delays an accepted link while this node's own handshake with the peer is in
// progress, if that link would win. Otherwise simultaneous dials would bring a link up and down
// within a millisecond. Only the node with the smaller address waits, so there is no deadlock.
func (ls *Links) awaitOwnDial(addr string, cfg *Config) {
	if cfg.Self > addr {
		return
	}
	var done chan struct{}
	ls.mu.Lock()
	if s := ls.slots[addr]; s != nil && s.dialler != nil {
		done = s.dialler.handshakeDone
	}
	ls.mu.Unlock()
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-time.After(min(cfg.Redial, cfg.Timeout/ownDialDivisor)):
	case <-ls.ctx.Done():
	}
}

// unregister frees the slot of an ended link and triggers a redial, unless the link was replaced.
func (ls *Links) unregister(l *Link) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	s := l.slot
	if s.link != l {
		return
	}
	s.link = nil
	s.shortLinks++
	if l.age() >= ls.config.Load().Redial {
		s.shortLinks = 0
	}
	if s.dialler != nil {
		s.dialler.linkEnded()
	}
	ls.forget(s)
}

// forget deletes a slot that is no longer used. The caller holds mu.
func (ls *Links) forget(s *slot) {
	if !s.listed() && s.link == nil && s.diallers == 0 {
		delete(ls.slots, s.addr)
	}
}

// addPeer starts dialling addr, unless it is a peer already. The caller holds mu.
func (ls *Links) addPeer(addr string) {
	s := ls.slots[addr]
	if s == nil {
		s = &slot{addr: addr}
		ls.slots[addr] = s
	}
	if s.listed() {
		return
	}
	s.shortLinks = 0
	s.dialler = newDialler(ls, s)
	s.diallers++
	ls.running.Go(s.dialler.run)
}

// removePeer stops a peer's dialler and closes its link. The caller holds mu.
func (ls *Links) removePeer(s *slot, why error) {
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
