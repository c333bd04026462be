package role

import "time"

// An Event is one input of the machine.
type Event interface {
	apply(m *Machine)
}

// The events.
type (
	// Started is the first event. Stored is the last generation in the storage.
	Started struct{ Stored uint64 }
	// Reconfigured replaces the configuration. Self must stay the same.
	Reconfigured struct{ Config Config }
	// StopRequested begins a planned stop. The node stops being a candidate and hands off if it
	// can. Each attempt may take Within. The handoff is complete once the node follows another.
	StopRequested struct{ Within time.Duration }
	// Tick must come by the instant that [Machine.Due] returns. A late tick reveals a pause.
	Tick struct{}
	// LinkUp says that the node has a link to the peer.
	LinkUp struct{ Peer string }
	// LinkDown says that the link to the peer has ended.
	LinkDown struct{ Peer string }
	// DialFailed says that the node could not link to the peer. Refused means that no process
	// listens there, Rejected that the peer does not accept this node.
	DialFailed struct {
		Peer              string
		Refused, Rejected bool
	}
	// Delisted says that the peer runs but does not have this node on its list.
	Delisted struct{ Peer string }
	// Received carries a message from a linked peer.
	Received struct {
		Peer    string
		Message Message
	}
	// SyncChanged says whether a standby of this node is in sync.
	SyncChanged struct {
		Peer   string
		InSync bool
	}
	// CopyAdvanced says that the position of the node's own copy has advanced.
	CopyAdvanced struct{}
	// Changed says that something has changed that the caller adds to heartbeats. They are sent at once.
	Changed struct{}
	// FetchEnded answers the output Fetch.
	FetchEnded struct {
		Peer string
		OK   bool
	}
	// SelfChecked says whether clients can reach this node. A node whose disk has stalled counts as
	// unreachable too, but the caller logs that.
	SelfChecked struct{ Reachable, Stalled bool }
	// Drained replaces this node's hold-off.
	Drained struct{ For time.Duration }
	// HandoffRequested passes the active role to a standby in sync, or to the best one if To is
	// empty. This node does not take the role back for Keep. Pass a pointer: Step sets Err if the
	// handoff cannot begin.
	HandoffRequested struct {
		To   string
		Keep time.Duration
		Err  error
	}
)

func (e Started) apply(m *Machine) {
	m.seen = max(m.seen, e.Stored)
	m.generation = max(m.generation, m.at.Copy.Generation)
	for _, p := range m.peers {
		p.silentSince = m.at.Now
	}
	m.emit(Output{Kind: Buffer})
}

func (e Reconfigured) apply(m *Machine) {
	for _, p := range m.peers {
		p.ChangeTimeout(m.at.Now, m.cfg.FailureTimeout, e.Config.FailureTimeout)
	}

	m.setConfig(e.Config)
	for _, p := range m.peers {
		p.CompareLists(m.cfg.Peers)
	}
	m.bumpIfMoved()
}

func (e StopRequested) apply(m *Machine) {
	m.stopping = true
	m.stopWithin = e.Within
	m.handoff.notBefore = min(m.handoff.notBefore, m.after(m.cfg.Heartbeat))
}

func (Tick) apply(m *Machine) { m.lastTick = m.at.pulse() }

func (e LinkUp) apply(m *Machine) {
	if p := m.peer(e.Peer); p != nil {
		m.linkUp(p)
	}
}

func (e LinkDown) apply(m *Machine) {
	if p := m.peer(e.Peer); p != nil {
		p.linked, p.synced = false, false
		p.answered = 0
		if m.fetching == e.Peer {
			m.fetching = "" // The fetch starts again on the next link.
		}
	}
}

func (e DialFailed) apply(m *Machine) {
	if p := m.peer(e.Peer); p != nil && !p.linked {
		m.dialFailed(p, e.Refused, e.Rejected)
	}
}

func (e Delisted) apply(m *Machine) {
	if p := m.peer(e.Peer); p != nil && !p.linked {
		m.delisted = m.delisted || e.Peer == m.following
		if m.delisted && !m.delistingLogged {
			m.delistingLogged = true
			m.note(true, "taken-off-list", "not serving clients: the active node removed this node from its peers list; stop this node, or list it again", e.Peer)
		}
		m.dialFailed(p, false, true)
	}
}

func (e Received) apply(m *Machine) {
	p := m.peer(e.Peer)
	if p == nil || !p.linked {
		return
	}
	p.Heard(m.at.Now)
	switch msg := e.Message; {
	case msg.Heartbeat != nil:
		m.receiveHeartbeat(p, msg.Heartbeat)
	case msg.Ask != 0:
		h := m.heartbeat()
		h.Answers = msg.Ask
		m.send(p.addr, Message{Heartbeat: h})
	case msg.Offer != nil:
		m.receiveOffer(p, msg.Offer)
	case msg.Ready != 0:
		m.receiveReady(p, msg.Ready)
	case msg.TakeOver != 0:
		m.receiveTakeOver(p, msg.TakeOver)
	}
}

func (e SyncChanged) apply(m *Machine) {
	p := m.peer(e.Peer)
	if p == nil {
		return
	}

	changed := p.SetSynced(m.at.Now, e.InSync)
	if changed && e.InSync {
		m.log.StandbySynced(p.addr)
	}
}

// apply has nothing to do, because the new position arrives in Observed.
func (CopyAdvanced) apply(*Machine) {}

func (Changed) apply(m *Machine) { m.nextHeartbeat = m.at.Now }

func (e FetchEnded) apply(m *Machine) {
	if m.fetching == e.Peer && e.Peer != "" {
		m.fetching = ""
		if !e.OK {
			m.fetchFailed = append(m.fetchFailed, e.Peer)
		} else if e.Peer == m.missed {
			m.missed = ""
		}
	}
}

func (e SelfChecked) apply(m *Machine) {
	m.unreachable = !e.Reachable || e.Stalled
	if m.addressSilent == e.Reachable {
		m.addressSilent = !e.Reachable
		m.log.Reachability(m.cfg.Self, e.Reachable)
	}
}

func (e Drained) apply(m *Machine) { m.holdOffs.Set(m.cfg.Self, m.at.Now, e.For) }

func (e *HandoffRequested) apply(m *Machine) { e.Err = m.requestHandoff(e.To, e.Keep) }
