package role

import (
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Succession decides to which standby an active node hands off, and when. Both engines use it. Its
// methods return an address, or "" for no standby.
type Succession struct {
	Now lockcore.Instant
	// Self and Peers are the active node's address and list.
	Self  string
	Peers []string
	// Unreachable reports whether clients cannot reach the active node.
	Unreachable   bool
	FailbackDelay time.Duration
	HoldOffs      *HoldOffs
	// Ready has the standbys that could take over now, by priority.
	Ready []*Contact
}

// Best returns the successor for a stop or an operator's handoff. It prefers standbys that clients can
// reach, then standbys that are not held off, then those with the same access rules, then priority.
func (s *Succession) Best() string {
	return cmp.Or(s.bestReachable(), s.first(func(*Contact) bool { return true }))
}

// Due returns the standby that should take over without a request. That is any reachable one while
// clients cannot reach the active node, and otherwise one whose failback is due.
func (s *Succession) Due() string {
	if s.Unreachable {
		return s.bestReachable()
	}
	return s.first(s.failsBackTo)
}

func (s *Succession) bestReachable() string {
	return cmp.Or(
		s.first(s.isFit),
		s.first(func(c *Contact) bool { return !c.last.Unreachable && !s.heldOff(c.addr) }),
		s.first(func(c *Contact) bool { return !c.last.Unreachable }),
	)
}

// isFit reports whether nothing speaks against a standby. One with other access rules may have been down
// during a change, and would let a removed client in again.
func (s *Succession) isFit(c *Contact) bool {
	return !c.last.Unreachable && !s.heldOff(c.addr) && !c.last.OtherRules
}

// failsBackTo reports whether a standby ranks before the active node, and has been in sync for its
// failback delay. A node that is held off ranks last.
func (s *Succession) failsBackTo(c *Contact) bool {
	if !slices.Equal(c.last.Peers, s.Peers) {
		return false // It might hand the role straight back.
	}
	if !s.isFit(c) {
		return false
	}

	precedes := ranksBefore(s.Peers, c.addr, s.Self) || s.heldOff(s.Self)
	return precedes && !s.isDelayed(c)
}

// Delayed returns a standby that ranks before the active node, and whose failback delay still runs.
func (s *Succession) Delayed() string {
	return s.first(func(c *Contact) bool { return ranksBefore(s.Peers, c.addr, s.Self) && s.isDelayed(c) })
}

func (s *Succession) isDelayed(c *Contact) bool {
	return c.syncedSince.Add(c.crashes.failbackDelay(s.Now, s.FailbackDelay)) > s.Now
}

func (s *Succession) first(fits func(*Contact) bool) string {
	if i := slices.IndexFunc(s.Ready, fits); i >= 0 {
		return s.Ready[i].addr
	}
	return ""
}

func (s *Succession) heldOff(addr string) bool { return s.HoldOffs.Until(addr) > s.Now }
