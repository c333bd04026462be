package quorum

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// newIdentity returns an identity with a Raft ID that no node has had. It hashes the clocks instead of
// drawing a random number, so that a simulation can be repeated.
func (e *Engine) newIdentity() raftlog.Identity {
	mono, wall := e.Env.Clock()
	hash := fnv.New64a()
	_, _ = fmt.Fprintln(hash, e.config.Advertise, wall.UnixNano(), int64(mono), e.raftLog.Identity().Node)
	return raftlog.Identity{Node: hash.Sum64()>>1 | 1, Address: e.config.Advertise}
}

// resetLog begins an empty log, and keeps the locks in the tables.
func (e *Engine) resetLog(id raftlog.Identity, members []raftlog.Member) {
	state := *e.raftLog.State()
	state.Members = members
	e.raftLog.Reset(id, state)
}

// accepts reports whether this node belongs to the given cluster. While its own cluster is not formed, the
// node first switches to the given one if that was founded later. It may forget its votes when it
// switches, because it never returns to an earlier cluster under the same Raft ID.
func (e *Engine) accepts(cluster uint64) bool {
	id := e.raftLog.Identity()
	if cluster > id.Cluster && cluster != e.view.endedQuorum && !e.raftLog.Formed() && !e.raftLog.Loading() {
		id.Cluster = cluster
		e.resetLog(id, nil)
		e.newRaft()
	}
	return cluster == id.Cluster && !e.abstains()
}

// latestLeader returns the active peer with the latest cluster and term, or nil. Several peers can be
// active, because the leader of the old cluster may still run after a recovery.
func (e *Engine) latestLeader() (latest *peerState) {
	for _, p := range e.peers {
		if e.present(p) && p.mode.InQuorum && p.claimsActive() &&
			(latest == nil || cmp.Or(cmp.Compare(p.status.Cluster, latest.status.Cluster), cmp.Compare(p.status.Term, latest.status.Term)) > 0) {
			latest = p
		}
	}
	return latest
}

// whyOutdatedBy returns why this node needs a new Raft ID to join the cluster that p leads, or "" if it
// does not.
func (e *Engine) whyOutdatedBy(p *peerState) string {
	own, theirs := e.raftLog.Identity(), &p.status
	switch {
	case own.Cluster == 0, e.hasLocksUnknownTo(p):
	case theirs.Cluster > own.Cluster || theirs.Cluster < own.Cluster && !e.raftLog.Formed():
		return p.addr + " leads a cluster that was founded or recovered without it"
	case theirs.Cluster != own.Cluster || theirs.Term < e.term:
	case e.moved():
		return "its log belongs to " + own.Address
	case e.isBarred():
		return e.bar.Cause
	case e.raftLog.Formed() && theirs.Members != nil && !slices.Contains(theirs.Members, own.Node):
		return "it was removed from the quorum"
	}
	return ""
}

// hasLocksUnknownTo reports whether p belongs to a later cluster that began empty, while this node's log has locks. The
// log may then be the real one, so the node keeps it. For example, all nodes have started before their volumes were
// mounted, and the operator now restarts one after the other.
func (e *Engine) hasLocksUnknownTo(p *peerState) bool {
	isLater := p.status.Cluster > e.raftLog.Identity().Cluster
	if !isLater || !p.status.BeganEmpty || !e.present(p) || !e.raftLog.Formed() {
		return false
	}
	// After a restart, the tables lack the last entries until a leader has committed them again.
	return e.Ledger.Keys.Used() > 0 || e.raftLog.UnappliedDecisions() > 0
}

// joinAsNew discards this node's log and locks. The node then joins the given cluster under a new Raft ID,
// like a node with a new disk. The new log names that cluster from the start, so the node cannot fall back
// to serving alone while it waits for the leader.
func (e *Engine) joinAsNew(cluster uint64, why string) {
	if e.lead != nil {
		e.endLeadership()
	}
	e.Env.Log().Warn("discarded this node's log: it joins the quorum as a new node", zap.String("event", "quorum-rejoined"),
		zap.String("detail", why), zap.Int("keys", e.Ledger.Keys.Used()))
	e.Shards.Clear()
	id := e.newIdentity()
	id.Cluster = cluster
	e.raftLog.Reset(id, raftlog.State{Generation: e.raftLog.State().Generation, Descent: e.raftLog.State().Descent})
	e.newRaft()
}
