package quorum

import (
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// recoveryGap skips the generations that the lost majority may have used, if the clock does not.
const recoveryGap = 60

// Recover implements [engine.Engine]. It ends the node's doubt if there is one. Otherwise it founds a
// cluster of this node alone, with every entry that it has, under a new ID at its configured address.
func (e *Engine) Recover(dryRun bool, by string) (r engine.Recovery, err error) {
	if doubt := e.Status().Doubt; doubt != nil {
		return e.EndDoubt(doubt, dryRun, by), nil
	}
	err = fmt.Errorf("%w: this node is stopping", engine.ErrCannotRecover)
	e.handleChange(func() {
		if err = e.checkRecovery(); err == nil && !dryRun {
			err = e.Log.ApplyUncommitted()
		}
		if err != nil {
			err = fmt.Errorf("%w: %w", engine.ErrCannotRecover, err)
			return
		}
		stats := e.Shards.Stats()
		r = engine.Recovery{Gone: e.MissingVoters(), Held: stats.Holders, Waiting: stats.Waiting, LastContact: e.view.lastContact}
		if dryRun {
			r.Pending = int(e.Log.UnappliedDecisions())
			return
		}
		id, generation := e.newIdentity(), max(e.Log.State().Generation, e.view.generation)
		for _, p := range e.Peers {
			generation = max(generation, p.Status.Generation, p.Status.Cluster>>founderBits)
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
	case !e.Log.Formed() && !e.ListsNoPeers():
		return errors.New("this node has no log; recover a node that has one, or start all nodes to form a new quorum")
	case e.Removal() != "":
		return errors.New(e.Removal())
	case e.Failing():
		return errors.Join(errors.New("this node cannot write its journal"), e.Log.Err())
	case e.ReachesMajority(e.Voters()) && !e.Moved():
		return errors.New("this node reaches a majority, which is about to elect a leader")
	}
	for _, p := range e.Peers {
		later := p.Mode.QuorumFormed && p.Status.Cluster > e.Log.Identity().Cluster
		if e.Alive(p) && !p.Status.Failing && (later || e.CompareLogs(p) > 0) {
			return fmt.Errorf("%s has a longer log; recover that node", p.Addr)
		}
	}
	return nil
}
