package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/role"
)

// Status implements [engine.Engine].
func (e *Engine) Status() engine.Status {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	v := &e.view
	if !e.running {
		return engine.Status{Moves: v.moves}
	}
	e.now = max(e.now, e.Env.Now())
	s := engine.Status{
		Role: v.role, Since: v.since, Generation: v.generation, Active: v.active, IsCopy: e.lead == nil, Moves: v.moves,
		Position: oplog.Position{Generation: e.raftLog.State().Generation, Index: e.raftLog.State().Decisions},
		Journal:  e.journalStatus(), Replication: "quorum", Quorum: e.quorumStatus(),
	}
	if p := e.peerAt(v.active); p != nil {
		s.Waiting = p.Heartbeat().Waiting
	}
	s.Switching = e.whyNotSwitched()
	addrs := slices.Clone(e.config.Peers)
	for _, p := range e.byPriority()[len(e.listed()):] {
		addrs = append(addrs, p.addr)
	}
	e.CompleteStatus(&s, addrs, e.peerStatus)
	return s
}

// whyNotSwitched returns which peers keep this node from switching to its configured mode, or "".
func (e *Engine) whyNotSwitched() string {
	switch o, waiting := e.Env.Options(), e.stillWantQuorum(); {
	case o.Quorum || e.contradiction() != "":
	case waiting != nil:
		return fmt.Sprintf("replication %s begins once all nodes have it; waiting for %s", o.Replication(), strings.Join(waiting, ", "))
	case e.lead == nil:
		return fmt.Sprintf("replication %s begins once the active node ends the quorum; its status says what it waits for", o.Replication())
	case e.lagging() != nil:
		return fmt.Sprintf("replication %s begins once all nodes are in sync; waiting for %s", o.Replication(), strings.Join(e.lagging(), ", "))
	case e.succession().Delayed() != "":
		return fmt.Sprintf("replication %s begins after the failback delay of %s", o.Replication(), e.succession().Delayed())
	}
	return ""
}

func (e *Engine) quorumStatus() *engine.QuorumStatus {
	voters := e.voters()
	q := &engine.QuorumStatus{Term: e.term, Voters: len(voters), Reachable: e.reachable(voters), Needed: majorityOf(voters)}
	if len(voters) == 0 {
		q.Needed = len(e.config.Peers)
	}
	active := e.peerAt(e.view.active)
	q.Majority = q.Reachable >= q.Needed && !e.abstains() || active != nil && active.mode.InQuorum
	if !q.Majority || e.contradiction() != "" {
		q.Trouble = cmp.Or(e.contradiction(), e.whyNoMajority())
	} else if differing := difference(addressesOf(voters), e.config.Peers); len(differing) > 0 && e.raftLog.Formed() {
		q.Trouble = "the voters differ from the peers list in " + strings.Join(differing, ", ")
	}
	return q
}

func (e *Engine) peerStatus(addr string) (s engine.Peer, agreement *engine.PeerAgreement) {
	s = engine.Peer{Address: addr, This: addr == e.config.Advertise, HeldOff: e.handoffs.holdOffs.Left(addr, e.now)}
	p, status := e.peerAt(addr), e.ownStatus()
	switch {
	case p == nil:
		s.Role, s.Trouble = e.view.role, role.SelfCheckTrouble(e.view.unreachable)
	case e.alive(p):
		s.Role, status = p.Heartbeat().Role, &p.status
		s.Trouble = e.trouble(p)
		s.Stalled, s.OtherMode = status.Failing, !p.mode.InQuorum
	default:
		status = &p.status
		if p.link == nil && p.dialErr != nil {
			s.Trouble = p.dialErr.Error()
		}
	}
	if p != nil && p.link != nil {
		s.Linked, agreement = true, &p.link.agreement
	}
	for _, m := range e.voters() {
		s.Voter = s.Voter || m.Address == addr && m.Node == cmp.Or(status.Node, m.Node)
	}
	e.describeProgress(&s, p, status)
	return s, agreement
}

// describeProgress fills in whether a node is in sync, and how far it lags. p is nil for this node.
func (e *Engine) describeProgress(s *engine.Peer, p *peerState, status *raftStatus) {
	active := e.peerAt(e.view.active)
	switch {
	case s.Role == "" || status.Failing || status.Node == 0:
	case e.lead != nil && p != nil:
		s.Synced = s.Voter && e.inSync(p)
		e.eachProgress(func(node, match uint64, _ bool) {
			if node == status.Node {
				s.Missing, s.Measured = e.raftLog.Last()-min(match, e.raftLog.Last()), true
			}
		})
		if !s.Synced && p.lastSynced != 0 {
			s.Behind = e.now.Since(p.lastSynced)
		}
	case e.lead != nil:
		s.Synced = s.Role == role.Active || s.Role == role.HandingOff
	case active != nil && active.mode.InQuorum:
		s.Synced = s.Voter && status.LastTerm == active.status.Term
		if s.Measured = p == nil; s.Measured {
			s.Missing = active.status.LastIndex - min(status.LastIndex, active.status.LastIndex)
		}
	}
}

// Position returns which decisions the tables contain. The simulator compares nodes with it.
func (e *Engine) Position() raftlog.Position {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	return e.raftLog.Position()
}

// trouble describes a live peer's most important problem for the operator, or returns "".
func (e *Engine) trouble(p *peerState) string {
	switch {
	case !p.mode.InQuorum && e.raftLog.Formed() && p.claimsActive():
		return "it grants locks outside the quorum, so keys can have two holders; stop it, and give it 'replication quorum'"
	case !p.mode.InQuorum && e.raftLog.Formed():
		return "it does not run replication quorum, so it does not vote and could become active alone; give it 'replication quorum'"
	case p.mode.InQuorum && p.status.Node == 0:
		return "its log belongs to another address or is a copy, so it does not vote"
	case p.status.Failing:
		return "it cannot write its journal, so it does not count for the majority"
	case p.doubt != nil && !p.doubt.Waits() && p.Trouble() == "":
		return "it is in doubt, so held keys may be granted again; run 'caddylock status' there"
	}
	return p.Trouble()
}
