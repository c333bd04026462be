package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/replication/stream"
)

// Status implements [engine.Engine].
func (e *Engine) Status() engine.Status {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	v := &e.view
	if !e.running {
		return engine.Status{Moves: v.moves}
	}
	e.Now = max(e.Now, e.Env.Now())
	s := engine.Status{
		Role: v.role, Since: v.since, Generation: v.generation, Active: v.active, IsCopy: e.lead == nil, Moves: v.moves,
		Position: stream.Position{Generation: e.Log.State().Generation, Number: e.Log.State().Decisions},
		Journal:  e.journalStatus(), Replication: "quorum", Quorum: e.quorumStatus(),
	}
	if p := e.PeerAt(v.active); p != nil {
		s.Waiting = p.Heartbeat.Waiting
	}
	s.Switching = e.whyNotSwitched()
	addrs := slices.Clone(e.Config.Peers)
	for _, p := range e.ByPriority()[len(e.Listed()):] {
		addrs = append(addrs, p.Addr)
	}
	e.CompleteStatus(&s, addrs, e.peerStatus)
	return s
}

// whyNotSwitched returns "" unless this node is configured for another mode, and waits for a peer.
func (e *Engine) whyNotSwitched() string {
	switch o, waiting := e.Env.Options(), e.stillWantQuorum(); {
	case o.Quorum || e.Contradiction() != "":
	case waiting != nil:
		return fmt.Sprintf("replication %s begins once all nodes have it; waiting for %s", o.Replication(), strings.Join(waiting, ", "))
	case e.lead != nil && e.lagging() != nil:
		return fmt.Sprintf("replication %s begins once all nodes are in sync; waiting for %s", o.Replication(), strings.Join(e.lagging(), ", "))
	}
	return ""
}

func (e *Engine) quorumStatus() *engine.QuorumStatus {
	voters := e.Voters()
	q := &engine.QuorumStatus{Term: e.term, Voters: len(voters), Reachable: e.Reachable(voters), Needed: MajorityOf(voters)}
	if len(voters) == 0 {
		q.Needed = len(e.Config.Peers)
	}
	active := e.PeerAt(e.view.active)
	q.Majority = q.Reachable >= q.Needed && !e.Moved() || active != nil && active.Mode.InQuorum
	if !q.Majority || e.Contradiction() != "" {
		q.Trouble = cmp.Or(e.Contradiction(), e.WhyNoMajority())
	} else if differing := Difference(AddressesOf(voters), e.Config.Peers); len(differing) > 0 && e.Log.Formed() {
		q.Trouble = "the voters differ from the peers list in " + strings.Join(differing, ", ")
	}
	return q
}

func (e *Engine) peerStatus(addr string) engine.Peer {
	s := engine.Peer{Address: addr, This: addr == e.Config.Advertise, HeldOff: e.handoffs.holdOffs.Left(addr, e.Now)}
	p, status := e.PeerAt(addr), e.OwnStatus()
	switch {
	case p == nil:
		s.Role = e.view.role
	case e.Alive(p):
		s.Role, status = p.Heartbeat.Role, &p.Status
		s.Trouble = e.Trouble(p)
	default:
		status = &p.Status
		if p.Link == nil && p.DialErr != nil {
			s.Trouble = p.DialErr.Error()
		}
	}
	if s.Linked = p != nil && p.Link != nil; s.Linked {
		s.Trouble, s.Differs = e.Agreement.Trouble(&p.Link.Agreement, s.Trouble)
	}
	for _, m := range e.Voters() {
		s.Voter = s.Voter || m.Address == addr && m.Node == cmp.Or(status.Node, m.Node)
	}
	e.describeProgress(&s, p, status)
	return s
}

// describeProgress fills in how far a node is. p is nil for this node.
func (e *Engine) describeProgress(s *engine.Peer, p *Peer, status *Status) {
	active := e.PeerAt(e.view.active)
	switch {
	case s.Role == "" || status.Failing || status.Node == 0:
	case e.lead != nil && p != nil:
		s.Synced = s.Voter && e.inSync(p)
		e.eachProgress(func(node, match uint64, _ bool) {
			if node == status.Node {
				s.Missing, s.Measured = e.Log.Last()-min(match, e.Log.Last()), true
			}
		})
		if !s.Synced && p.LastSynced != 0 {
			s.Behind = e.Now.Since(p.LastSynced)
		}
	case e.lead != nil:
		s.Synced = s.Role == role.Active || s.Role == role.HandingOff
	case active != nil && active.Mode.InQuorum:
		s.Synced = s.Voter && status.LastTerm == active.Status.Term
		if s.Measured = p == nil; s.Measured {
			s.Missing = active.Status.LastIndex - min(status.LastIndex, active.Status.LastIndex)
		}
	}
}

// Position is for the simulator.
func (e *Engine) Position() raftlog.Position {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	return e.Log.Position()
}
