package role

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// evaluateActive looks for other active nodes first, and then for a reason to hand
// off.
func (m *Machine) evaluateActive() {
	if rival, ok := m.rival(); ok {
		m.stepDown(rival)
		return
	}
	if m.outdated() && !m.outbids() {
		m.outbidAt = m.at.Now
		m.raise("another node has a greater one")
	}
	if m.role == HandingOff {
		m.evaluateHanding()
		return
	}
	if next := m.heir(); next != "" {
		within := m.cfg.FailureTimeout
		if m.stopping {
			within = m.stopWithin
		}
		m.beginHandoff(next, within, 0)
	}
}

// rival returns another active node that this one has to give way to. What others
// tell of one counts only if its generation is greater, which it takes first if it
// is there: they may not know yet that it is active no more.
func (m *Machine) rival() (claim, bool) {
	for _, c := range m.claims() {
		if c.decides && m.precedes(c) && (c.generation > m.generation || !c.hearsay) {
			return c, true
		}
	}
	// Who is too far away to be heard of otherwise would be outbid, and outbid this
	// node, again and again.
	c, ok := m.elsewhere()
	if ok && c.generation > m.generation && m.outranks(c.addr, m.cfg.Self) {
		return c, true
	}
	return claim{}, false
}

// precedes reports whether another active node is to go on rather than this one. By
// different lists each might be, and they would outbid each other as fast as they can tell:
// between nodes that hear each other the addresses count then. One that this node does not
// hear, and does not list, may list this one, and then takes a greater generation again and
// again.
func (m *Machine) precedes(c claim) bool {
	if p := m.peer(c.addr); p != nil && m.hears(p) && !slices.Equal(p.beat.Peers, m.cfg.Peers) {
		return c.addr < m.cfg.Self
	}
	return m.outranks(c.addr, m.cfg.Self) || c.generation > m.generation && !slices.Contains(m.cfg.Peers, c.addr)
}

// outdated reports whether somebody has had or followed a generation that is not
// below this one's: nobody would follow this node.
func (m *Machine) outdated() bool {
	for _, p := range m.peers {
		if !m.hears(p) {
			continue
		}
		if p.beat.Generation > m.generation || p.beat.Generation == m.generation && p.beat.Role.reigns() {
			return true
		}
	}
	for _, c := range m.claims() {
		if c.decides && c.generation >= m.generation {
			return true
		}
	}
	return false
}

// outbids reports whether this node has just taken a generation above that of an active node
// that it does not hear. By different lists each may come first, and then they outbid each
// other through whoever hears both: once in a while will do.
func (m *Machine) outbids() bool {
	if m.outbidAt == 0 || m.outbidAt.Add(m.cfg.FailureTimeout) <= m.at.Now {
		return false
	}
	c, elsewhere := m.elsewhere()
	if !elsewhere {
		return false
	}
	p := m.peer(c.addr)
	return p == nil || !m.hears(p)
}

// raiseIfMoved takes a new generation if the active node's place in the peers list has
// changed, because tokens carry the place.
func (m *Machine) raiseIfMoved() {
	if m.role.decides() && m.place() != m.tokenPlace {
		m.raise("its place in the peers list changed")
	}
}

// raise takes a generation above all others before anything else is decided.
func (m *Machine) raise(why string) {
	m.generation = m.nextGeneration()
	m.seen = max(m.seen, m.generation)
	m.role = Active
	m.handoff = handoff{}
	for _, p := range m.peers {
		p.synced = false
	}
	m.tokenPlace = m.place()
	m.at.Copy = oplog.Position{Generation: m.generation}
	m.note(true, "generation-raised", fmt.Sprintf("this node takes a new generation: %s", why), m.cfg.Self)
	m.emit(Output{Kind: BumpGeneration, Generation: m.generation})
}

// stepDown gives way to another active node. Until that one, or whom it gives way to
// itself, has a generation above this node's, nobody is followed. The heartbeats ask for
// one: who has the same could issue smaller tokens than this node did.
func (m *Machine) stepDown(rival claim) {
	m.note(true, "stepped-down", "another node of higher priority is active, too: this one steps down", rival.addr)
	m.generation++
	m.handoff = handoff{}
	m.emit(Output{Kind: Demote, Rival: true})
	m.emit(Output{Kind: Buffer})
	m.becomeStandby()
	m.follow()
}

// successor returns the live candidate in sync of the highest priority, one that
// clients can reach if there is one, and that an operator has not just relieved;
// empty for none.
func (m *Machine) successor() string {
	best := m.first(func(p *peer) bool { return !p.beat.Unreachable && p.holdOff <= m.at.Now })
	if best == "" {
		best = m.first(func(p *peer) bool { return !p.beat.Unreachable })
	}
	if best == "" {
		best = m.first(func(*peer) bool { return true })
	}
	return best
}

// first returns the candidate in sync of the highest priority among those that
// fit; empty for none.
func (m *Machine) first(fits func(*peer) bool) string {
	var best string
	for _, p := range m.peers {
		if p.synced && m.hears(p) && p.beat.Candidate && fits(p) && (best == "" || m.outranks(p.addr, best)) {
			best = p.addr
		}
	}
	return best
}

// heir returns who gets the role without an operator's wish: a node of higher
// priority whose failback delay is over, or anybody if this node stops, or cannot
// be reached by clients.
func (m *Machine) heir() string {
	switch {
	case m.handoff.notBefore > m.at.Now:
		return ""
	case m.stopping || m.place() < 0:
		return m.successor()
	case m.unreachable:
		return m.first(func(p *peer) bool { return !p.beat.Unreachable })
	}
	return m.first(func(p *peer) bool {
		// By another list it might hand back at once.
		return slices.Equal(p.beat.Peers, m.cfg.Peers) &&
			!p.beat.Unreachable && m.outranks(p.addr, m.cfg.Self) &&
			p.syncedSince.Add(m.failbackDelay(p)) <= m.at.Now && p.holdOff <= m.at.Now
	})
}

const (
	// crashMemory is for how long a crash counts.
	crashMemory = 10 * time.Minute
	// longestFailback is what the delay is doubled to at most.
	longestFailback = 5 * time.Minute
)

func (m *Machine) crashed(p *peer) {
	if p.crashes > 0 && p.crashedAt.Add(crashMemory) <= m.at.Now {
		p.crashes = 0
	}
	p.crashes++
	p.crashedAt = m.at.Now
}

// failbackDelay is how long the peer must be in sync before it gets the role back:
// the longer, the more often it crashed lately.
func (m *Machine) failbackDelay(p *peer) time.Duration {
	delay := m.cfg.FailbackDelay
	if p.crashes == 0 || p.crashedAt.Add(crashMemory) <= m.at.Now {
		return delay
	}
	for range p.crashes {
		if delay >= longestFailback {
			break
		}
		delay = min(2*delay, longestFailback)
	}
	return delay
}

// later returns the instant d from now.
func (m *Machine) later(d time.Duration) lockcore.Instant { return m.at.Now.Add(d) }
