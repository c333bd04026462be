package priority

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
)

// BeginStop implements [engine.Engine].
func (c *Controller) BeginStop() {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.stopping = true
	c.Sender.BeginStop()
	c.step(role.StopRequested{Within: min(engine.MaxStopHandoff, c.Env.Options().FailureTimeout)})
}

// Leaving implements [engine.Engine].
func (c *Controller) Leaving() bool {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	return c.machine != nil && c.leaving()
}

func (c *Controller) leaving() bool {
	switch c.machine.Role() {
	case role.HandingOff, role.Fenced, role.Verifying:
		return true
	case role.Active:
		return c.machine.Successor() != "" || c.machine.ExpectsSuccessor()
	}
	return c.owesGrants || c.own.onDisk && c.links[c.machine.Following()] != nil
}

// AwaitLeaving implements [engine.Engine].
//
// A stopping node waits until the active node's journal has its locks, within the time for its handoff.
func (c *Controller) AwaitLeaving(ctx context.Context) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.WaitWhile(ctx, engine.MaxStopHandoff+c.Env.Options().FailureTimeout, c.leaving)
}

// Stop implements [engine.Engine].
func (c *Controller) Stop() *store.Parting {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.RefuseRequests()
	if c.machine == nil {
		return nil
	}

	c.Shards.Suspend()
	c.Store.Journal.Pause()
	c.alarm.Stop()
	c.healing.alarm.Stop()
	for _, l := range c.sortedLinks() {
		c.Reconciler.ReportConflicts(&l.merge)
	}
	if c.stopping && c.owesGrants {
		c.Env.Log().Warn("stopping during a merge: the other node may grant held keys until this node is started again", zap.String("event", "unmerged-stored"))
	}

	parting := c.parting()
	c.finalHeartbeat, c.machine = c.machine.FinalHeartbeat(), nil
	return parting
}

// parting describes the tables if they may be the best copy that is left, and otherwise returns nil.
func (c *Controller) parting() *store.Parting {
	position := c.position()
	switch {
	case c.own.Saved != nil && c.Receiver.Replaced() != [shards.Count]bool{}:
		return nil // The files have locks that the tables have lost.
	case c.isActive(), c.owesGrants:
	case c.own.Saved != nil, c.machine.Following() != "", position == oplog.Position{}:
		return nil
	}
	return &store.Parting{Lineage: c.lineage.At(position), Active: c.isActive(), Last: c.isActive() && !c.machine.PeerMayRun()}
}

// CheckStopped implements [engine.Engine].
func (c *Controller) CheckStopped() error {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	return errors.Join(c.CheckNoLinks(), c.alarm.CheckStopped(), c.healing.alarm.CheckStopped())
}
