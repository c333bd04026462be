package role

import (
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// Config configures a [Machine].
type Config struct {
	// Self is this node's address. Peers lists all nodes' addresses, highest priority first.
	Self  string
	Peers []string
	// Heartbeat is the interval between heartbeats. A peer that is silent for FailureTimeout is
	// declared dead.
	Heartbeat, FailureTimeout time.Duration
	// FailbackDelay is how long a node of higher priority must be in sync before it gets the active
	// role back.
	FailbackDelay time.Duration
}

// Observed is the state of the node's clocks and tables at the time of an event.
type Observed struct {
	Now lockcore.Instant
	// Wall is the wall clock time. It is used only to choose generations and to detect pauses.
	Wall time.Time
	// Copy is the position of the node's copy, or the end of its log while it is active.
	Copy oplog.Position
	// Seen is the greatest generation of any token issued or received.
	Seen uint64
	// StandsAside reports whether the node must not be a candidate, because it may lack the locks of a running peer.
	StandsAside bool
	// AwaitsPeers reports whether only absent peers can have the latest locks. A starting node then follows
	// an active node, but does not become one. The caller bounds that time.
	AwaitsPeers bool
	// WaitIsOver reports whether an operator has ended the wait for the peers that reject this node.
	WaitIsOver bool
	// BeginsSlowly reports whether the active node's first replies still wait for a slow disk. A failback waits
	// too, because the next node would begin again, and the clients would sit through both pauses at once.
	BeginsSlowly bool
	// NoBetterDisk reports whether the active node has stalled, but its successor's disk is not known to be better.
	// The node then stays, because a successor with a slow disk would stall too, and hand the role back.
	NoBetterDisk bool
}

func (o *Observed) pulse() Pulse { return Pulse{o.Now, o.Wall} }

// Machine tracks one node's role in its cluster. It is not safe for concurrent use.
type Machine struct {
	cfg Config
	// at is the observation that came with the current event.
	at   Observed
	role Role
	// generation is the greatest one in which this node was active or followed. It never follows a
	// smaller one. seen is the greatest generation known from any source.
	generation, seen uint64
	// inherited is the generation of the last node that has handed off to this one.
	inherited uint64
	// tokenPlace is the place that this node had when it last took a generation.
	tokenPlace int
	// following is the address of the active node that this one follows, or empty.
	following string
	// peers are the other nodes, sorted by address.
	peers []*peer

	stopping, unreachable, addressSilent bool
	// stopWithin is how long each handoff may take while the node stops.
	stopWithin time.Duration
	// delisted reports whether a node that this one followed has rejected it, usually because its peers list
	// lacks this node. Only a heartbeat from the followed node ends that. Meanwhile this node does not take over
	// while any peer rejects it, because the cluster goes on without it.
	//
	// A rejection by a standby alone does not count. That standby may remember this node and wait for it, so
	// neither would take over from a crashed active node.
	delisted bool
	// delistingLogged reports whether the log has said so.
	delistingLogged bool

	// lastTick is the reading from which a pause is measured.
	lastTick Pulse

	// nextHeartbeat is when the next heartbeat is due. lastSent summarizes the previous one.
	nextHeartbeat lockcore.Instant
	lastSent      string

	// round numbers Ask messages and handoffs. The node waits for answers until roundDeadline.
	round         uint64
	roundDeadline lockcore.Instant
	// fetching is the peer whose copy the candidate is fetching, or empty.
	fetching string
	// missed is the peer with the most recent copy that the candidate has not fetched, and
	// missedCopy is the position of that copy.
	missed     string
	missedCopy oplog.Position
	// fetchFailed lists the peers from which a fetch has failed in this round.
	fetchFailed []string

	// outbidAt is when this node last bumped its generation because it was outdated.
	outbidAt lockcore.Instant
	// noFailbackUntil is a heartbeat after this node's last handoff. A successor can step down at once
	// for a stale claim, and without a failback delay the role would then bounce until that expires.
	noFailbackUntil lockcore.Instant

	handoff  handoff
	holdOffs HoldOffs
	// offered is the pending offer from the active node. ready reports whether Ready was sent.
	offered *Offer
	ready   bool

	out []Output
	// log adds lines to out.
	log Logger
}

// New returns a machine that has not been started.
func New(cfg Config) *Machine {
	m := &Machine{role: Starting, holdOffs: HoldOffs{Self: cfg.Self}}
	m.log = m.emitLine
	m.setConfig(cfg)
	return m
}

func (m *Machine) setConfig(cfg Config) {
	m.cfg = cfg
	m.cfg.Peers = slices.Clone(cfg.Peers)
	var peers []*peer
	for _, addr := range cfg.Peers {
		if addr == cfg.Self {
			continue
		}
		p := m.peer(addr)
		if p == nil {
			p = &peer{Contact: NewContact(addr, m.at.Now, m.log)}
		}
		peers = append(peers, p)
	}
	for _, p := range m.peers {
		// A peer removed from the list is kept while it is live. It may be the active node, and
		// must still learn of other active nodes.
		if m.live(p) && !slices.Contains(cfg.Peers, p.addr) {
			peers = append(peers, p)
		}
	}
	slices.SortFunc(peers, func(a, b *peer) int { return strings.Compare(a.addr, b.addr) })
	m.peers = peers
}

// Step applies one event and returns what the node must do, in order. The outputs are valid until
// the next call.
func (m *Machine) Step(at Observed, e Event) []Output {
	m.out = m.out[:0]
	if _, first := e.(Started); first {
		m.lastTick = at.pulse()
	}
	m.observe(at)
	e.apply(m)
	m.evaluate()
	m.sendHeartbeats()
	m.forgetUnlisted()
	return m.out
}

// observe records the clocks and checks for a pause. It runs before every event, because a node
// that was paused must not decide anything or announce that it is active.
func (m *Machine) observe(at Observed) {
	at.Now = max(at.Now, m.at.Now)
	m.at = at
	m.seen = max(m.seen, at.Seen)
	if at.pulse().PausedSince(m.lastTick, m.cfg.FailureTimeout, m.log, m.cfg.Self) {
		m.resumeAfterPause()
		m.lastTick = at.pulse()
	}
}

// Heard records that a peer has sent a frame of any kind. It is much cheaper than Step and has no
// outputs.
func (m *Machine) Heard(now lockcore.Instant, from string) {
	if p := m.peer(from); p != nil && p.linked {
		p.Heard(max(now, m.at.Now))
	}
}

// Role returns the node's role.
func (m *Machine) Role() Role { return m.role }

// Generation returns the greatest generation in which the node was active or followed.
func (m *Machine) Generation() uint64 { return m.generation }

// Following returns the address of the active node that this one follows, or "".
func (m *Machine) Following() string { return m.following }

// Unlisted returns the peers that were removed from the list and are still live.
func (m *Machine) Unlisted() (addrs []string) {
	for _, p := range m.peers {
		if !slices.Contains(m.cfg.Peers, p.addr) {
			addrs = append(addrs, p.addr)
		}
	}
	return addrs
}

// Offered reports whether this node has a handoff offer and is still catching up to it.
func (m *Machine) Offered() bool { return m.offered != nil && !m.ready }

// ExpectsSuccessor reports whether a peer is catching up and may soon be able to take over. That includes a live
// peer whose link has just broken, as it does when a standby acknowledges nothing for too long.
func (m *Machine) ExpectsSuccessor() bool {
	return slices.ContainsFunc(m.peers, func(p *peer) bool {
		stopping := m.live(p) && p.last.Stopping
		runs := m.live(p) || (p.linked && !m.silent(p))
		return runs && !p.synced && !stopping
	})
}

// Place returns the node's index in the priority order, or 0 if it is not listed.
func (m *Machine) Place() int { return max(0, m.place()) }

// Due returns the deadline for the next [Tick]. Other events do not postpone it, because a busy
// node would then miss its ticks and appear paused.
func (m *Machine) Due() lockcore.Instant {
	due := min(m.nextHeartbeat, m.lastTick.Now.Add(m.cfg.FailureTimeout/8))
	for _, p := range m.peers {
		due = min(due, m.peerDue(p))
	}
	switch m.role {
	case Candidate, Verifying:
		due = min(due, m.roundDeadline)
	case HandingOff, Fenced:
		due = min(due, m.handoff.deadline)
	case Active:
		if m.handoff.notBefore > m.at.Now {
			due = min(due, m.handoff.notBefore)
		}
	}
	return max(due, m.at.Now+lockcore.Instant(time.Millisecond))
}

// after returns the instant d from now.
func (m *Machine) after(d time.Duration) lockcore.Instant { return m.at.Now.Add(d) }

// evaluate makes the transitions that the current state calls for.
func (m *Machine) evaluate() {
	m.declareDead()
	switch m.role {
	case Starting:
		m.evaluateStarting()
	case Standby:
		m.evaluateStandby()
	case Candidate:
		m.evaluateCandidate()
	case Active, HandingOff:
		m.evaluateActive()
	case Fenced:
		m.evaluateFenced()
	case Verifying:
		m.evaluateVerifying()
	}
}
