package priority

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/role"
)

// maxStopHandoff bounds one attempt to hand off during a stop.
const maxStopHandoff = time.Second

// BeginStop announces a planned stop. An active node begins to hand off.
func (c *Controller) BeginStop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopping = true
	c.step(role.StopRequested{Within: min(maxStopHandoff, c.Env.Options().FailureTimeout)})
}

// Leaving reports whether a stopping node still has a handoff to finish or grants to send.
func (c *Controller) Leaving() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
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

// AwaitLeaving waits a limited time for Leaving to turn false.
func (c *Controller) AwaitLeaving(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waitWhile(ctx, maxStopHandoff+c.Env.Options().FailureTimeout, c.leaving)
}

// Stop ends the role machine and all decisions. It reports whether this node must save the locks,
// because no other node is known to have them.
func (c *Controller) Stop() (mustSave bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.State.Mode() != service.Redirecting {
		c.State.Set(service.Status{Mode: service.Refusing})
	}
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

// CloseLinks closes the links to all peers, after Stop.
func (c *Controller) CloseLinks() {
	c.mu.Lock()
	transport := c.transport
	c.mu.Unlock()
	if transport != nil {
		transport.Close()
	}
}

// CheckStopped verifies that no link or timer is left after CloseLinks.
func (c *Controller) CheckStopped() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return errors.Join(env.CheckNone("links", CountNetworkLinks(&c.linksByConn)), c.alarm.CheckStopped(), c.healing.alarm.CheckStopped())
}

// CountNetworkLinks counts the keys that are real links. A simulation need not report the end of its
// own.
func CountNetworkLinks(conns *sync.Map) (links int) {
	for conn := range conns.Range {
		if _, ok := conn.(*peer.Link); ok {
			links++
		}
	}
	return links
}
