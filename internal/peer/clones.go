package peer

import (
	"context"
	"slices"
)

// A clone is a process that has a peer's address in its configuration, but does not listen there. It
// dials all the time, so it would get the link as soon as the real peer restarts, and then keep that one out.
//
// A second claim to an address does not prove a clone. The peer may have restarted before its old link has
// timed out, or moved to another machine. So this node dials the address, and sees which process answers.
// If none does, as behind a firewall that lets only the peer dial, it concludes nothing.

// maxClones bounds the clones that a slot remembers, because each restart of a clone adds one.
const maxClones = 16

// checkForClone remembers a claimant of addr as a clone if another process answers at addr. It may block
// for Config.Timeout.
func (ls *Links) checkForClone(cfg *Config, addr, claimant string) {
	if ls.isClone(addr, claimant) {
		return
	}
	listener := ls.incarnationAt(cfg, addr)
	if listener == "" || listener == claimant {
		return
	}

	ls.mu.Lock()
	defer ls.mu.Unlock()
	if s := ls.slots[addr]; s != nil {
		s.clones = append(s.clones, claimant)
		s.clones = s.clones[max(0, len(s.clones)-maxClones):]
	}
}

func (ls *Links) isClone(addr, incarnation string) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	s := ls.slots[addr]
	return s != nil && slices.Contains(s.clones, incarnation)
}

// incarnationAt returns the incarnation of the node that answers at addr, or "". It hangs up before its
// proof, so the link to that node stays up.
func (ls *Links) incarnationAt(cfg *Config, addr string) string {
	ctx, cancel := context.WithTimeout(ls.ctx, cfg.Timeout)
	defer cancel()
	conn, err := cfg.Dial(ctx, addr)
	if err != nil {
		return ""
	}
	defer closeNow(conn)
	release := interrupt(ctx, conn)
	defer release()

	c, err := newHandshake(conn, nil, cfg, ls.incarnation).call(addr)
	if err != nil {
		return ""
	}
	return c.incarnation
}

// admit returns errAddressTaken if a clone has dialled l. If this node has dialled l, the address
// leads to that process now, so it is no clone any more. The caller holds Links.mu.
func (s *slot) admit(l *Link) error {
	if l.outbound {
		s.clones = slices.DeleteFunc(s.clones, func(clone string) bool { return clone == l.incarnation })
	}
	if slices.Contains(s.clones, l.incarnation) {
		return errAddressTaken
	}
	return nil
}
