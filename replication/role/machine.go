package role

import (
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// Config is what a machine is run with.
type Config struct {
	// Self is this node's address, Peers all nodes', in the order of their
	// priority.
	Self  string
	Peers []string
	// Heartbeat is how often a node lets others know that it lives, FailureTimeout
	// after how much silence it counts as dead.
	Heartbeat, FailureTimeout time.Duration
	// FailbackDelay is how long a node of higher priority is in sync before it gets
	// the role back.
	FailbackDelay time.Duration
}

// Moment is when an input comes, and what the node's copy of the locks is like
// then.
type Observed struct {
	Now lockcore.Instant
	// Wall is the wall clock's time. It chooses generations and notices pauses, and
	// nothing else.
	Wall time.Time
	// Copy is how far the node's copy has got; while it is active, the end of its
	// log.
	Copy oplog.Position
	// Seen is the greatest generation of any token issued or received.
	Seen uint64
}

// Machine is one node's part in its cluster. It is not safe for concurrent use.
type Machine struct {
	cfg Config
	// at is the moment of the input that is being dealt with.
	at   Observed
	role Role
	// generation is the greatest one that this node has had or followed: it
	// follows nobody of a smaller one. seen is the greatest heard of at all.
	generation, seen uint64
	// tokenPlace is the place that this node had when it last took a generation.
	tokenPlace int
	// following is the active node as far as is known; empty for none.
	following string
	// peers are the others, in the order of their addresses.
	peers []*peer

	stopping, unreachable bool
	// stopWithin is how long each handoff may take while the node stops.
	stopWithin time.Duration
	// removed: the active node that this one followed has taken it off its list.
	removed bool

	// lastTick and lastWall are when the machine last looked at the clock.
	lastTick lockcore.Instant
	lastWall time.Time

	// nextBeat is when the next heartbeat is due; told is what the last one said.
	nextBeat lockcore.Instant
	told     string

	// round numbers questions to all peers, and askedUntil is until when answers are
	// waited for.
	round      uint64
	askedUntil lockcore.Instant
	// fetching is whom the fuller copy is taken from, missed who had one that this
	// node has not got.
	fetching, missed string
	// missedCopy is how far the copy of missed has got.
	missedCopy oplog.Position
	// tried are those it could not be taken from in this round.
	tried []string

	// outbidAt is when this node last took a generation because another one had a greater.
	outbidAt lockcore.Instant

	handoff handoff
	// offered is what this node was offered.
	offered *Offer
	ready   bool

	out []Output
}

// New returns a machine that has not been started.
func New(cfg Config) *Machine {
	m := &Machine{role: Starting}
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
			p = &peer{addr: addr, silentSince: m.at.Now}
		}
		peers = append(peers, p)
	}
	for _, p := range m.peers {
		// Who is taken off the list may be active, and must go on to hear that others
		// are: it counts as long as it lives.
		if m.lives(p) && !slices.Contains(cfg.Peers, p.addr) {
			peers = append(peers, p)
		}
	}
	slices.SortFunc(peers, func(a, b *peer) int { return strings.Compare(a.addr, b.addr) })
	m.peers = peers
}

// begin starts an input. Whatever comes first after a pause, it is noticed before
// anything is decided or told: others would believe that this node is active.
func (m *Machine) begin(at Observed) {
	m.out = m.out[:0]
	at.Now = max(at.Now, m.at.Now)
	m.at = at
	m.seen = max(m.seen, at.Seen)
	if m.paused() {
		m.wokeUp()
		m.lastTick, m.lastWall = at.Now, at.Wall
	}
}

// finish lets follow from the input what follows, and returns the outputs. They
// are valid until the next input.
func (m *Machine) finish() []Output {
	m.evaluate()
	m.beat()
	m.dismiss()
	return m.out
}

// dismiss forgets the dead that are not on the list any more.
func (m *Machine) dismiss() {
	m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool {
		if m.lives(p) || slices.Contains(m.cfg.Peers, p.addr) {
			return false
		}
		m.emit(Output{Kind: ForgetPeer, Peer: p.addr})
		return true
	})
}

// Start begins to listen. stored is the last generation in the storage.
func (m *Machine) Start(at Observed, stored uint64) []Output {
	m.lastTick, m.lastWall = at.Now, at.Wall
	m.begin(at)
	m.seen = max(m.seen, stored)
	m.generation = max(m.generation, at.Copy.Generation)
	for _, p := range m.peers {
		p.silentSince = at.Now
	}
	m.emit(Output{Kind: Buffer})
	return m.finish()
}

// Configure makes another configuration count. Self must be the same.
func (m *Machine) Configure(at Observed, cfg Config) []Output {
	m.begin(at)
	m.forgiveSilence(m.cfg.FailureTimeout - cfg.FailureTimeout)
	m.setConfig(cfg)
	for _, p := range m.peers {
		if p.beat != nil {
			m.compareLists(p, p.beat.Peers)
		}
	}
	m.raiseIfMoved()
	return m.finish()
}

// Tick is to be called when Due says so, and at least four times in a failure
// timeout: a pause is noticed by it.
func (m *Machine) Tick(at Observed) []Output {
	m.begin(at)
	m.lastTick, m.lastWall = m.at.Now, at.Wall
	return m.finish()
}

// Receive takes in a message of a peer that there is a link with.
func (m *Machine) Receive(at Observed, from string, msg Message) []Output {
	m.begin(at)
	p := m.peer(from)
	if p == nil || !p.linked {
		return m.finish()
	}
	p.hear(m.at.Now)
	switch {
	case msg.Heartbeat != nil:
		m.heartbeat(p, msg.Heartbeat)
	case msg.Ask != 0:
		h := m.describe()
		h.Answers = msg.Ask
		m.send(p.addr, Message{Heartbeat: h})
	case msg.Offer != nil:
		m.offer(p, msg.Offer)
	case msg.Ready != 0:
		m.successorReady(p, msg.Ready)
	case msg.TakeOver != 0:
		m.takeOver(p, msg.TakeOver)
	}
	return m.finish()
}

// Heard notes that a peer has sent anything at all.
func (m *Machine) Heard(now lockcore.Instant, from string) {
	if p := m.peer(from); p != nil && p.linked {
		p.hear(max(now, m.at.Now))
	}
}

// Progress is called when the node's copy has got further.
func (m *Machine) Progress(at Observed) []Output {
	m.begin(at)
	return m.finish()
}

// Linked notes that there is a link with a peer.
func (m *Machine) Linked(at Observed, addr string) []Output {
	m.begin(at)
	if p := m.peer(addr); p != nil {
		m.linked(p)
	}
	return m.finish()
}

// Unlinked notes that the link with a peer has ended.
func (m *Machine) Unlinked(at Observed, addr string) []Output {
	m.begin(at)
	if p := m.peer(addr); p != nil {
		p.linked, p.synced = false, false
		p.answered = 0
		if m.fetching == addr {
			// It is asked again over the next link.
			m.fetching = ""
		}
	}
	return m.finish()
}

// DialFailed notes that a peer could not be linked with. Refused: nobody listens
// there. Rejected: a node is there, but does not accept this one.
func (m *Machine) DialFailed(at Observed, addr string, refused, rejected bool) []Output {
	m.begin(at)
	if p := m.peer(addr); p != nil && !p.linked {
		m.dialFailed(p, refused, rejected)
	}
	return m.finish()
}

// Disowned notes that a peer is there but does not have this node among its peers.
func (m *Machine) Disowned(at Observed, addr string) []Output {
	m.begin(at)
	if p := m.peer(addr); p != nil && !p.linked {
		if addr == m.following && !m.removed {
			m.removed = true
			m.note(true, "taken-off-list", "the active node has taken this one off its peers list: it serves nobody until it is on it again", addr)
		}
		m.dialFailed(p, false, true)
	}
	return m.finish()
}

// Synced notes whether a peer that follows this node has all it needs.
func (m *Machine) Synced(at Observed, addr string, synced bool) []Output {
	m.begin(at)
	if p := m.peer(addr); p != nil && p.synced != synced {
		p.synced, p.syncedSince = synced, m.at.Now
		if synced {
			m.note(false, "standby-synced", "a standby has all the locks", p.addr)
		}
	}
	return m.finish()
}

// Fetched notes that the copy of a peer was taken, or could not be.
func (m *Machine) Fetched(at Observed, from string, ok bool) []Output {
	m.begin(at)
	if m.fetching == from && from != "" {
		m.fetching = ""
		if !ok {
			m.tried = append(m.tried, from)
		} else if from == m.missed {
			m.missed = ""
		}
	}
	return m.finish()
}

// Reachable notes whether this node's clients can reach it.
func (m *Machine) Reachable(at Observed, reachable bool) []Output {
	m.begin(at)
	if m.unreachable == reachable {
		m.unreachable = !reachable
		if m.unreachable {
			m.note(true, "unreachable", "clients cannot reach this node at its own address", m.cfg.Self)
		} else {
			m.note(false, "reachable", "clients can reach this node again", m.cfg.Self)
		}
	}
	return m.finish()
}

// Stop ends the node soon: it is no candidate any more, and hands off if it can,
// each time within the time given. It has done so once its role is Standby and it
// follows somebody.
func (m *Machine) Stop(at Observed, within time.Duration) []Output {
	m.begin(at)
	m.stopping = true
	m.stopWithin = within
	m.handoff.notBefore = min(m.handoff.notBefore, m.later(m.cfg.Heartbeat))
	return m.finish()
}

// Role returns the role.
func (m *Machine) Role() Role { return m.role }

// Generation returns the greatest generation that the node has had or followed.
func (m *Machine) Generation() uint64 { return m.generation }

// Following returns the active node that the node follows; empty for none.
func (m *Machine) Following() string { return m.following }

// Unlisted returns the peers that were taken off the list and still live.
func (m *Machine) Unlisted() (addrs []string) {
	for _, p := range m.peers {
		if !slices.Contains(m.cfg.Peers, p.addr) {
			addrs = append(addrs, p.addr)
		}
	}
	return addrs
}

// Offered reports whether this node waits for its copy to be whole, to say so.
func (m *Machine) Offered() bool { return m.offered != nil && !m.ready }

// Successor returns who would be active if this node handed off now; empty for
// nobody.
func (m *Machine) Successor() string { return m.successor() }

// Expects reports whether a live peer may soon have all it needs to be active.
func (m *Machine) ExpectsSuccessor() bool {
	return slices.ContainsFunc(m.peers, func(p *peer) bool {
		stopping := m.lives(p) && p.beat.Stopping
		return p.linked && !m.silent(p) && !p.synced && !stopping
	})
}

// Place returns the node's place in the order that counts; 0 if it has none.
func (m *Machine) Place() int { return max(0, m.place()) }

// Due returns when Tick is to be called at the latest. Other inputs do not put it
// off: a node that hears much would seem to have been paused.
func (m *Machine) Due() lockcore.Instant {
	due := min(m.nextBeat, m.lastTick.Add(m.cfg.FailureTimeout/8))
	for _, p := range m.peers {
		due = min(due, m.peerDue(p))
	}
	switch m.role {
	case Candidate, Verifying:
		due = min(due, m.askedUntil)
	case HandingOff, Fenced:
		due = min(due, m.handoff.until)
	case Active:
		if m.handoff.notBefore > m.at.Now {
			due = min(due, m.handoff.notBefore)
		}
	}
	return max(due, m.at.Now+lockcore.Instant(time.Millisecond))
}

func (m *Machine) emit(o Output) { m.out = append(m.out, o) }

func (m *Machine) send(to string, msg Message) {
	m.emit(Output{Kind: Send, Peer: to, Message: msg})
}

// note has a line logged. Programs know it by its event, whatever the text says.
func (m *Machine) note(warn bool, event, text, peer string) {
	m.emit(Output{Kind: Log, Event: event, Text: text, Peer: peer, Warn: warn, Generation: m.generation})
}

// believable is the greatest generation that a clock is believed: a broken one must not
// use up the range for ever.
const believable = lockcore.MaxGeneration - 1<<24

// nextGeneration is greater than every one this node knows of. The two above what
// peers have seen leave room for what a lost node used up without being heard.
func (m *Machine) nextGeneration() uint64 {
	next := max(m.generation+1, m.seen+1)
	for _, p := range m.peers {
		if p.beat != nil {
			next = max(next, p.beat.Generation+2, p.beat.Seen+2)
		}
	}
	if seconds := m.at.Wall.Unix(); seconds > 0 && uint64(seconds) <= believable {
		next = max(next, uint64(seconds))
	}
	return min(next, lockcore.MaxGeneration)
}
