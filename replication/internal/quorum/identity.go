package quorum

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// newIdentity returns an ID that no node has had. The clocks' nanoseconds take the place of random
// numbers, which a simulation could not repeat.
func (e *Engine) newIdentity() raftlog.Identity {
	mono, wall := e.Env.Clock()
	hash := fnv.New64a()
	_, _ = fmt.Fprintln(hash, e.config.Advertise, wall.UnixNano(), int64(mono), e.raftLog.Identity().Node)
	return raftlog.Identity{Node: hash.Sum64()>>1 | 1, Address: e.config.Advertise}
}

// resetLog begins an empty log on the tables as they are.
func (e *Engine) resetLog(id raftlog.Identity, members []raftlog.Member) {
	state := *e.raftLog.State()
	state.Members = members
	e.raftLog.Reset(id, state)
}

// accepts reports whether this node belongs to the cluster. Until its own is formed, it joins any
// later one that addresses it. It never returns to an earlier one under the same ID, so it can drop
// its votes.
func (e *Engine) accepts(cluster uint64) bool {
	id := e.raftLog.Identity()
	if cluster > id.Cluster && cluster != e.view.endedQuorum && !e.raftLog.Formed() {
		id.Cluster = cluster
		e.resetLog(id, nil)
		e.newRaft()
	}
	return cluster == id.Cluster && !e.moved()
}

// latestLeader returns the active peer of the latest cluster and term, or nil. After a recovery, the
// leader of the old cluster may be active too.
func (e *Engine) latestLeader() (latest *peerState) {
	for _, p := range e.peers {
		if e.present(p) && p.mode.InQuorum && p.claimsActive() &&
			(latest == nil || cmp.Or(cmp.Compare(p.status.Cluster, latest.status.Cluster), cmp.Compare(p.status.Term, latest.status.Term)) > 0) {
			latest = p
		}
	}
	return latest
}

// whyOutdatedBy returns "" unless this node must not use its ID in the cluster that a peer leads.
func (e *Engine) whyOutdatedBy(p *peerState) string {
	own, theirs := e.raftLog.Identity(), &p.status
	switch {
	case own.Cluster == 0:
	case theirs.Cluster > own.Cluster || theirs.Cluster < own.Cluster && !e.raftLog.Formed():
		return p.addr + " leads a cluster that was founded or recovered without it"
	case theirs.Cluster != own.Cluster || theirs.Term < e.term:
	case e.moved():
		return "its log belongs to " + own.Address
	case e.raftLog.Formed() && theirs.Members != nil && !slices.Contains(theirs.Members, own.Node):
		return "it was removed from the quorum"
	}
	return ""
}

// rejoin drops this node's log and locks. It comes back under a new ID, like a node with a new disk.
func (e *Engine) rejoin(why string) { e.joinAsNew(e.raftLog.Identity().Cluster, why) }

// joinAsNew is like rejoin for any cluster. The node belongs to it at once, so it never serves alone.
func (e *Engine) joinAsNew(cluster uint64, why string) {
	if e.lead != nil {
		e.endLeadership()
	}
	e.Env.Log().Warn("discarded this node's log: it joins the quorum as a new node", zap.String("event", "quorum-rejoined"),
		zap.String("detail", why), zap.Int("keys", e.Ledger.Keys.Used()))
	e.Shards.Clear()
	id := e.newIdentity()
	id.Cluster = cluster
	e.raftLog.Reset(id, raftlog.State{Generation: e.raftLog.State().Generation})
	e.newRaft()
}
