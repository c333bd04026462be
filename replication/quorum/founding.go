package quorum

import (
	"errors"
	"fmt"
	"hash/fnv"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/cluster"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/raftlog"
)

const (
	// A cluster's ID is the generation of its founding, followed by this many bits of the founder's ID.
	founderBits = 30
	// recoveryGap skips the generations that the lost majority may have used, if the clock does not.
	recoveryGap = 60
)

// newIdentity returns an ID that no node has had. The clocks' nanoseconds take the place of random
// numbers, which a simulation could not repeat.
func (e *Engine) newIdentity() raftlog.Identity {
	mono, wall := e.Env.Clock()
	hash := fnv.New64a()
	_, _ = fmt.Fprintln(hash, e.Config.Advertise, wall.UnixNano(), int64(mono), e.Log.Identity().Node)
	return raftlog.Identity{Node: hash.Sum64()>>1 | 1, Address: e.Config.Advertise}
}

// resetLog begins an empty log on the tables as they are.
func (e *Engine) resetLog(id raftlog.Identity, members []raftlog.Member) {
	state := *e.Log.State()
	state.Members = members
	e.Log.Reset(id, state)
}

// accepts reports whether this node belongs to the cluster. Until its own is formed, it joins any
// later one that addresses it. It never returns to an earlier one under the same ID, so it can drop
// its votes.
func (e *Engine) accepts(cluster uint64) bool {
	id := e.Log.Identity()
	if cluster > id.Cluster && !e.Log.Formed() {
		id.Cluster = cluster
		e.resetLog(id, nil)
		e.newRaft()
	}
	return cluster == id.Cluster
}

// evaluateCluster founds a cluster, or gives up this node's for one that has replaced it.
func (e *Engine) evaluateCluster() {
	own := e.Log.Identity().Cluster
	for _, p := range e.Peers {
		other := p.Status.Cluster
		if e.Present(p) && p.Mode.InQuorum && p.ClaimsActive() && own != 0 && (other > own || other < own && !e.Log.Formed()) {
			e.rejoin(p.Addr + " leads a cluster that was founded or recovered without it")
			return
		}
	}
	if !e.Log.Formed() && !e.stopping && e.Env.Options().Quorum && e.WhyNotFounded() == "" && e.MustFound() {
		members, generation := []raftlog.Member{e.asVoter()}, e.Log.State().Generation
		for _, p := range e.Listed() {
			members = append(members, raftlog.Member{Node: p.Status.Node, Address: p.Addr, Voter: true})
			generation = max(generation, p.Status.Generation, p.Status.Cluster>>founderBits)
		}
		e.found(members, generation+1)
		e.Env.Log().Info("founded the quorum with this node's locks", zap.String("event", "quorum-founded"),
			zap.Strings("voters", e.Config.Peers), zap.Int("keys", e.Ledger.Keys.Used()))
	}
}

func (e *Engine) asVoter() raftlog.Member {
	return raftlog.Member{Node: e.Log.Identity().Node, Address: e.Config.Advertise, Voter: true}
}

// found makes the tables the first snapshot of a new cluster.
func (e *Engine) found(members []raftlog.Member, minGeneration uint64) {
	id, state := e.Log.Identity(), *e.Log.State()
	clock := uint64(min(max(0, e.Env.Wall().Unix()), oplog.MaxGeneration-1<<23))
	state.Generation, state.Members = max(minGeneration, clock, id.Cluster>>founderBits+1), members
	id.Cluster = state.Generation<<founderBits | id.Node&(1<<founderBits-1)
	e.Log.Reset(id, state)
	e.newRaft()
}

// rejoin drops this node's log and locks. It comes back under a new ID, like a node with a new disk.
func (e *Engine) rejoin(why string) {
	if e.lead != nil {
		e.endLeadership()
	}
	e.Env.Log().Warn("discarded this node's log: it joins the quorum as a new node", zap.String("event", "quorum-rejoined"),
		zap.String("detail", why), zap.Int("keys", e.Ledger.Keys.Used()))
	e.Shards.Clear()
	e.Log.Reset(e.newIdentity(), raftlog.State{Generation: e.Log.State().Generation})
	e.newRaft()
}

// ErrCannotRecover means that a recovery is not needed, or not possible at this node.
var ErrCannotRecover = errors.New("cannot recover the quorum")

// Recover founds a cluster of this node alone, with every entry that it has. With dryRun it only
// describes the result.
func (e *Engine) Recover(dryRun bool, by string) (r cluster.Recovery, err error) {
	err = fmt.Errorf("%w: this node is stopping", ErrCannotRecover)
	e.handleChange(func() {
		if err = e.checkRecovery(); err == nil && !dryRun {
			err = e.Log.ApplyUncommitted()
		}
		if err != nil {
			err = fmt.Errorf("%w: %w", ErrCannotRecover, err)
			return
		}
		stats := e.Shards.Stats()
		r = cluster.Recovery{Gone: e.MissingVoters(), Held: stats.Holders, Waiting: stats.Waiting, LastContact: e.view.lastContact}
		if dryRun {
			return
		}
		e.found([]raftlog.Member{e.asVoter()}, max(e.Log.State().Generation, e.view.generation)+recoveryGap)
		e.Env.Log().Warn("an operator made this node the only voter: later decisions of the others are lost", zap.String("event", "quorum-recovered"),
			zap.String("by", by), zap.Strings("given_up", r.Gone), zap.Int("held", r.Held))
	})
	return r, err
}

func (e *Engine) checkRecovery() error {
	switch {
	case e.view.active != "":
		return fmt.Errorf("%s is active, so the majority is not lost", e.view.active)
	case !e.Log.Formed():
		return errors.New("this node has no log; recover a node that has one, or start all nodes to form a new quorum")
	case e.Failing():
		return errors.Join(errors.New("this node cannot write its journal"), e.Log.Err())
	case e.ReachesMajority(e.Voters()):
		return errors.New("this node reaches a majority, which is about to elect a leader")
	}
	for _, p := range e.Peers {
		if e.Alive(p) && !p.Status.Failing && e.CompareLogs(p) > 0 {
			return fmt.Errorf("%s has a longer log; recover that node", p.Addr)
		}
	}
	return nil
}
