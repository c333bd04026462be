package quorum

import (
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// recoveryGap is how many generations a recovery skips at least, because the lost majority may have used
// generations that this node has not seen. Their leaders took them from clocks that may be ahead of
// this node's.
const recoveryGap = 60

// Recover implements [engine.Engine]. If the node is in doubt, Recover only ends the doubt. Otherwise it
// founds a new cluster with this node as the only voter, under a new Raft ID at its configured address.
// That cluster has the decisions of all entries in the node's log, committed or not.
func (e *Engine) Recover(dryRun bool, by string) (r engine.Recovery, err error) {
	if doubt := e.Status().Doubt; doubt != nil {
		return e.EndDoubt(doubt, dryRun, by), nil
	}
	err = fmt.Errorf("%w: this node is stopping", engine.ErrCannotRecover)
	e.handleChange(func() {
		if err = e.checkRecovery(); err == nil && !dryRun {
			err = e.raftLog.ApplyUncommitted()
		}
		if err != nil {
			err = fmt.Errorf("%w: %w", engine.ErrCannotRecover, err)
			return
		}
		stats := e.Shards.Stats()
		r = engine.Recovery{Gone: e.missingVoters(), Held: stats.Holders, Waiting: stats.Waiting, LastContact: e.view.lastContact}
		if dryRun {
			r.Pending = int(e.raftLog.UnappliedDecisions())
			return
		}
		id := e.newIdentity()
		generation := max(e.raftLog.State().Generation, e.view.generation, oplog.ClockGeneration(e.Env.Wall()))
		for _, p := range e.peers {
			generation = max(generation, p.status.Generation, p.status.Cluster>>founderBits)
		}
		e.found(id, []raftlog.Member{asVoter(id)}, generation+recoveryGap)
		e.Env.Log().Warn("an operator made this node the only voter: later decisions of the others are lost", zap.String("event", "quorum-recovered"),
			zap.String("by", by), zap.Strings("given_up", r.Gone), zap.Int("held", r.Held))
	})
	return r, err
}

func (e *Engine) checkRecovery() error {
	switch {
	case e.view.active != "":
		return fmt.Errorf("%s is active, so the majority is not lost", e.view.active)
	case len(e.voters()) == 0 && !e.listsNoPeers():
		return errors.New("this node has no log; recover a node that has one, or start all nodes to form a new quorum")
	case e.whyRemoved() != "":
		return errors.New(e.whyRemoved())
	case e.diskFailing():
		return errors.Join(errors.New("this node cannot write its journal"), e.raftLog.Err())
	case e.reachesMajority(e.voters()) && !e.abstains():
		return errors.New("this node reaches a majority, which is about to elect a leader")
	}
	for _, p := range e.peers {
		later := p.mode.QuorumFormed && p.status.Cluster > e.raftLog.Identity().Cluster
		if e.alive(p) && !p.status.Failing && (later || e.compareLogs(p) > 0) {
			return fmt.Errorf("%s has a longer log; recover that node", p.addr)
		}
	}
	return nil
}
