package quorum

import (
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// A cluster's ID consists of the generation of its founding, followed by the low founderBits bits of the
// founder's Raft ID. A later founding therefore has a greater ID.
const founderBits = 30

// evaluateCluster founds a cluster if this node is the one to do so. If an active peer shows that this
// node's log is obsolete, it discards the log and joins that peer's cluster as a new node.
func (e *Engine) evaluateCluster() {
	if e.ended() {
		return
	}
	if p := e.latestLeader(); p != nil && e.whyOutdatedBy(p) != "" {
		e.joinAsNew(p.status.Cluster, e.whyOutdatedBy(p))
		return
	}

	e.evaluateGathering()
	if !e.raftLog.Formed() && !e.stopping && e.Env.Options().Quorum && e.whyNotFounded() == "" && e.mustFound() {
		complete := e.gatherLocks()
		if !complete {
			return
		}

		members, generation := []raftlog.Member{asVoter(e.raftLog.Identity())}, e.raftLog.State().Generation
		for _, p := range e.listed() {
			members = append(members, raftlog.Member{Node: p.status.Node, Address: p.addr, Voter: true})
			generation = max(generation, p.status.Generation, p.status.Cluster>>founderBits)
		}
		e.doubtIncompleteFounding()
		e.mergeGathered()
		e.found(e.raftLog.Identity(), members, generation+1)
		e.Env.Log().Info("founded the quorum with this node's locks", zap.String("event", "quorum-founded"),
			zap.Strings("voters", e.config.Peers), zap.Int("keys", e.Ledger.Keys.Used()))
	}
}

func asVoter(id raftlog.Identity) raftlog.Member {
	return raftlog.Member{Node: id.Node, Address: id.Address, Voter: true}
}

// found creates a cluster with the given members. This node's tables become its first snapshot.
//
// The first snapshot names the copies that the founder has merged. A node that comes later with further locks
// reports a doubt, and saves it before the snapshot replaces them. A founder reports one if it has only a
// part of the latest copy. It also does if any node knows of a generation that no copy has. Each node keeps
// that generation in its log, so a restart before the founding does not hide the loss.
func (e *Engine) found(id raftlog.Identity, members []raftlog.Member, minGeneration uint64) {
	state := *e.raftLog.State()
	state.Generation, state.Members = max(minGeneration, oplog.ClockGeneration(e.Env.Wall()), e.raftLog.Identity().Cluster>>founderBits+1), members
	state.BeganEmpty = !e.raftLog.Formed() && state.Origin.Generation == 0
	id.Cluster = state.Generation<<founderBits | id.Node&(1<<founderBits-1)
	e.raftLog.Reset(id, state)
	e.newRaft()
}

const mayLackLocks = " may have lost locks, and waits for their expiry or for 'caddylock recover' there"

// whyNotFounded returns why no cluster can be founded now, or "" if one can. A founding needs all listed
// nodes, and none of them may belong to a formed cluster. A majority is not enough, because two nodes that
// have lost their disks would found a cluster without the locks.
func (e *Engine) whyNotFounded() string {
	if len(e.config.Peers) < config.MinQuorumPeers {
		return "peers lists fewer than three nodes"
	}
	var reasons []string
	if e.waitsInDoubt {
		reasons = append(reasons, "this node"+mayLackLocks)
	}
	for _, p := range e.listed() {
		switch {
		case !e.present(p):
			reasons = append(reasons, p.addr+" is unreachable")
		case p.mode.QuorumFormed:
			return "this node has no log, and waits for the majority of " + p.addr + " to add it; if that majority is gone for good, run 'caddylock recover' there"
		case !p.mode.InQuorum:
			reasons = append(reasons, p.addr+" does not run replication quorum")
		case !slices.Equal(p.Heartbeat().Peers, e.config.Peers):
			reasons = append(reasons, p.addr+" has another peers list")
		case p.doubt.Waits():
			reasons = append(reasons, p.addr+mayLackLocks)
		}
	}
	if reasons == nil {
		return ""
	}
	return "the first start needs all nodes: " + strings.Join(reasons, ", ")
}

// otherModeGoesOn reports whether this node should run the other replication mode for now, although it is
// configured for a quorum. That is so if a listed peer still runs that mode and does not want a quorum
// yet, and either an active peer needs this node as a standby or the next one needs its copy.
func (e *Engine) otherModeGoesOn() bool {
	var active, unwilling bool
	for _, p := range e.peers {
		if p.mode.QuorumFormed {
			return false
		}
		if e.present(p) && !p.mode.InQuorum && slices.Contains(e.config.Peers, p.addr) {
			active, unwilling = active || p.claimsActive(), unwilling || !p.mode.WantsQuorum
		}
	}
	return unwilling && (active || e.raftLog.State().Origin.Generation != 0)
}

// mustFound reports whether this node must found the cluster. It must if it has the best copy of the
// locks, and the latest founding does not have exactly the current nodes as voters. Among equal copies,
// the node with the highest priority founds.
func (e *Engine) mustFound() bool {
	own := e.ownStatus()
	nodes := []uint64{own.Node}
	for _, p := range e.listed() {
		nodes = append(nodes, p.status.Node)
	}
	slices.Sort(nodes)
	sameNodes := func(founded []uint64) bool { return slices.Equal(slices.Sorted(slices.Values(founded)), nodes) }
	latest := own
	for _, p := range e.listed() {
		theirs := p.status.Origin
		if own.Origin.Before(theirs) || !theirs.Before(own.Origin) && e.priority(p.addr) < e.priority(e.config.Advertise) {
			return false
		}
		if p.status.Cluster > latest.Cluster || p.status.Cluster == latest.Cluster && p.status.Founded != nil {
			latest = &p.status
		}
	}
	return !sameNodes(latest.Founded) && len(slices.Compact(nodes)) == len(e.config.Peers)
}

// doubtIncompleteFounding raises a doubt at the founder if the copies of all nodes lack locks.
func (e *Engine) doubtIncompleteFounding() {
	state := e.raftLog.State()
	if state.Members != nil {
		return // An earlier attempt has judged them.
	}

	offers := []copies.Offer{{Origin: state.Origin, Descent: e.offeredCopy()}}
	for _, p := range e.listed() {
		offers = append(offers, copies.Offer{Origin: p.status.Origin, Descent: p.link.offered})
	}
	e.Store.Doubts.Apply(func(s *copies.Standing) { s.Found(offers, state.Generation != 0, e.hadDoubt) })
}
