package quorum

import (
	"time"

	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/role"
)

// message is a control message between peers. A node in another mode also
// understands its heartbeat. Such a node then redirects its clients here, and does not become active.
type message struct {
	engine.ControlMessage
	Raft *raftStatus `json:"Raft,omitempty"`
	// Offered goes with a heartbeat when it has changed. It describes the copy that a founder can ask for.
	Offered *copies.Descent `json:"Offered,omitempty"`
	// WantsLocks asks for the copy that the receiver has offered. SentLocks follows it, and describes it.
	WantsLocks bool            `json:"WantsLocks,omitempty"`
	SentLocks  *copies.Descent `json:"SentLocks,omitempty"`
}

// announced holds the facts that peers must learn without delay. A change to any of them sends a
// heartbeat.
type announced struct {
	role                     role.Role
	active                   string
	mode                     engine.ModeMessage
	cluster, node            uint64
	term, leader, generation uint64
	stopping, failing        bool
	unreachable, otherRules  bool
	members                  int
}

func (e *Engine) modeMessage() engine.ModeMessage {
	m := engine.ModeMessage{
		WantsQuorum: e.Env.Options().Quorum, InQuorum: true, QuorumFormed: e.raftLog.Formed(),
		Quorum: e.raftLog.Identity().Cluster, EndedQuorum: e.view.endedQuorum,
	}
	if e.ended() {
		m.EndedQuorum = m.Quorum
	}
	return m
}

// SendHeartbeats implements [engine.Engine].
func (e *Engine) SendHeartbeats() {
	e.handleChange(func() { e.view.nextHeartbeat = e.now })
}

// sendHeartbeats sends heartbeats when they are due, and at once when their content has changed.
func (e *Engine) sendHeartbeats() {
	id, v := e.raftLog.Identity(), &e.view
	v.failing = e.diskFailing()
	current := announced{
		v.role, v.active, e.modeMessage(), id.Cluster, id.Node, e.term, e.soft.Lead, v.generation,
		e.stopping, v.failing, v.unreachable, e.hasOtherRules(), len(e.raftLog.State().Members),
	}
	if current == v.announced && e.now < v.nextHeartbeat {
		return
	}
	v.announced, v.nextHeartbeat = current, e.now.Add(e.heartbeatInterval())
	for _, p := range e.peers {
		if p.link != nil {
			e.sendHeartbeat(p, 0)
		}
	}
}

func (e *Engine) sendHeartbeat(p *peerState, answers uint64) {
	h := &role.Heartbeat{
		Role: e.view.role, Peers: e.config.Peers, Timeout: e.timeout(), Stopping: e.stopping, Unreachable: e.view.unreachable,
		SecretMark: e.Agreement.SecretMark(p.addr), Answers: answers, HeldOff: e.handoffs.holdOffs.Announce(e.now, e.lead != nil),
	}
	if e.raftLog.Formed() {
		h.Generation, h.Seen = e.view.generation, e.view.generation
	}
	if e.raftLog.Formed() || e.mayLeave() {
		// Naming an active node keeps a peer in another mode from becoming active. This node names itself
		// and not the leader, because the peer may notice the leader's death first. A node that is about
		// to leave does so too, because it may have the best copy.
		h.Active = e.config.Advertise
	}
	if e.lead != nil {
		h.Waiting = new(e.Ledger.Waiters.Used())
	}
	if current := e.handoffs.current; current != nil && current.chosen {
		h.Chosen = current.to.addr
	}
	msg := &message{Raft: e.ownStatus(), Offered: e.unsentOffer(p.link)}
	msg.Raft.Term, msg.Raft.Leader, msg.Raft.Memory = e.term, e.soft.Lead, e.Ledger.Memory.CopyLimit()
	msg.Heartbeat = h
	msg.ModeMessage = e.modeMessage()
	msg.Doubt = e.Store.Doubts.Current()
	e.CompleteHeartbeat(&msg.ControlMessage, &p.link.agreement)
	p.link.queueControl(msg)
}

func (e *Engine) receiveControl(p *peerState, msg *message) {
	e.unsettled = true
	if msg.Ask != 0 {
		e.sendHeartbeat(p, msg.Ask)
	}
	p.link.noteGathering(msg)

	h := msg.Heartbeat
	if h == nil || msg.Raft != nil && msg.Raft.Generation > oplog.MaxGeneration {
		return
	}
	valid := p.Receive(h, e.config.Peers)
	if !valid {
		return
	}

	p.mode, p.status = msg.ModeMessage, raftStatus{}
	p.doubt = msg.Doubt
	p.mode.InQuorum = msg.Raft != nil
	if p.mode.InQuorum {
		p.status = *msg.Raft
	}
	if own := e.raftLog.Identity().Cluster; own != 0 && own == p.mode.EndedQuorum {
		e.view.endedQuorum = own
	}
	e.HeardHeartbeat(&msg.ControlMessage, &p.link.agreement)
	p.link.greeted = true
	e.handoffs.holdOffs.Hear(p.addr, h, e.now, p.addr == e.view.active && p.claimsActive())
}

// raftStatus describes the sender's Raft node in every heartbeat. The JSON names are part of the peer
// protocol.
type raftStatus struct {
	Cluster uint64 `json:"Cluster"`
	// Node is the sender's Raft ID, or 0 while it must not use that ID.
	Node uint64 `json:"Node"`
	Term uint64 `json:"Term"`
	// Leader is the Raft ID of the leader that the sender knows, or 0.
	Leader uint64 `json:"Leader"`
	// LastIndex and LastTerm identify the last entry of the sender's log.
	LastIndex uint64 `json:"LastIndex"`
	LastTerm  uint64 `json:"LastTerm"`
	// Generation is the greatest generation in the sender's applied log.
	Generation uint64 `json:"Generation"`
	// Failing reports whether the sender cannot write its journal.
	Failing bool `json:"Failing,omitempty"`
	// Memory is the sender's limit for locks in bytes; 0 means no limit.
	Memory int64 `json:"Memory,omitempty"`
	// Origin is the position of the sender's copy of the locks. Founded lists the voters of the founding
	// that the sender has received. Both are sent only until the cluster is formed.
	Origin  oplog.Position `json:"Origin,omitzero"`
	Founded []uint64       `json:"Founded,omitempty"`
	// Members lists the Raft IDs of the members, and ListAgreed is the result of the sender's listAgreed.
	// Both are sent only once the cluster is formed, and never by earlier releases.
	Members    []uint64 `json:"Members,omitempty"`
	ListAgreed bool     `json:"ListAgreed,omitempty"`
	// BeganEmpty is [raftlog.State.BeganEmpty].
	BeganEmpty bool `json:"BeganEmpty,omitempty"`
	// OtherRules is the result of the sender's hasOtherRules. It is sent even if false, because release 0.17
	// ignores the rules in elections while a peer omits it.
	OtherRules bool `json:"OtherRules"`
}

// ownStatus returns this node's status without Term, Leader and Memory, which the caller adds.
func (e *Engine) ownStatus() *raftStatus {
	id, state := e.raftLog.Identity(), e.raftLog.State()
	s := &raftStatus{
		Cluster: id.Cluster, Node: id.Node, LastIndex: e.raftLog.Last(), LastTerm: e.raftLog.LastTerm(),
		Generation: state.Generation, Failing: e.diskFailing(), OtherRules: e.hasOtherRules(),
	}
	var members []uint64
	for _, m := range state.Members {
		members = append(members, m.Node)
	}
	switch {
	case e.abstains():
		s.Node = 0
	case e.raftLog.Formed():
		s.Members, s.ListAgreed, s.BeganEmpty = members, e.listAgreed(), state.BeganEmpty
	default:
		s.Origin, s.Founded = state.Origin, members
	}
	return s
}

// heartbeatInterval returns the configured interval, or a shorter one if a peer's failure timeout needs
// it.
func (e *Engine) heartbeatInterval() time.Duration {
	interval := e.Env.Options().Heartbeat
	for _, p := range e.peers {
		if p.greeted() {
			interval = p.FitInterval(interval)
		}
	}
	return interval
}
