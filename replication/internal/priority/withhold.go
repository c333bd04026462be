package priority

import (
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/role"
)

// An active node grants nothing while it may lack locks, or while a restart could bring ended ones
// back. It keeps its role meanwhile, unless its disk is the reason and its successor's is better.

func (c *Controller) withholds() bool { return c.Store.Stalled() || c.Store.Doubts.Current().Waits() }

// checkDisk tells readiness probes and the role machine whether the disk keeps this node from granting.
func (c *Controller) checkDisk() {
	lag := c.Store.Lag()
	c.announceLateCall(lag)
	// An overdue flush delays few replies, so it counts only if another node can do better.
	isOutdone := lag.Overdue && (!c.isActive() || c.successorHasBetterDisk(lag))
	stalled := c.Store.Stalled() || isOutdone
	c.State.SetStalled(stalled)
	if stalled == c.fitness.Stalled {
		return
	}

	c.fitness.Stalled = stalled
	c.step(c.fitness)
	if stalled && !c.isActive() {
		c.Clients.DropDelayed() // The node had handed off before it noticed.
	}
}

// checkWithholding stops or resumes the decisions of an active node.
func (c *Controller) checkWithholding() {
	c.checkDisk()
	if c.tables != promoted || c.machine.Role() != role.Active {
		return
	}
	switch mode, withholds := c.State.Mode(), c.withholds(); {
	case mode == service.Deciding && withholds:
		c.setService(service.Status{Mode: service.Buffering})
		c.Shards.Suspend()
		c.logServing()
	case mode == service.Buffering && withholds && !c.fitness.Stalled:
		c.mergeInDoubt()
	case mode == service.Buffering && !withholds:
		c.resume(true)
		c.announceActive()
		c.logServing()
	}
}

// mergeInDoubt merges the locks of returning peers while this node waits for lost locks to expire.
func (c *Controller) mergeInDoubt() {
	if !slices.ContainsFunc(c.sortedLinks(), func(l *link) bool { return len(l.postponed) > 0 }) {
		return
	}

	c.Shards.ProlongLeases() // A merge ends the leases that are due, and their holders cannot renew them now.
	c.Reconciler.InDoubt = true
	c.retryPostponed()
	c.Reconciler.InDoubt = false
}

func (c *Controller) logServing() {
	if c.State.Mode() == service.Buffering {
		c.Env.Log().Warn("this node is active, but grants no locks", zap.String("event", "not-serving"))
		return
	}
	c.LogServing(c.machine.Generation())
}
