package priority

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/role"
)

// BeginStop implements [engine.Engine].
func (c *Controller) BeginStop() {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.stopping = true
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
	return c.owesGrants
}

// AwaitLeaving implements [engine.Engine].
func (c *Controller) AwaitLeaving(ctx context.Context) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.WaitWhile(ctx, engine.MaxStopHandoff+c.Env.Options().FailureTimeout, c.leaving)
}

// Stop ends the role machine and all decisions. It reports whether this node must save the locks,
// because no other node is known to have them.
func (c *Controller) Stop() (mustSave bool) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.RefuseRequests()
	if c.machine == nil {
		return false
	}
	c.Shards.Suspend()
	c.Store.Journal.Pause()
	c.alarm.Stop()
	c.healing.alarm.Stop()
	for _, l := range c.sortedLinks() {
		c.Reconciler.ReportConflicts(&l.merge)
	}
	if c.stopping && c.keepUnmerged() > 0 {
		c.Env.Log().Warn("stopping during a merge: the other node may grant held keys until this node is started again", zap.String("event", "unmerged-stored"))
	}
	c.Store.WriteUnmerged()
	mustSave = c.machine.Following() == "" && !c.startup.neverJoined
	if !mustSave && !c.startup.neverJoined {
		c.Store.Journal.Discard() // The stop may come before Store.Follow.
	}
	c.finalHeartbeat, c.machine = c.machine.FinalHeartbeat(), nil
	return mustSave
}

// CheckStopped implements [engine.Engine].
func (c *Controller) CheckStopped() error {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	return errors.Join(c.CheckNoLinks(), c.alarm.CheckStopped(), c.healing.alarm.CheckStopped())
}
