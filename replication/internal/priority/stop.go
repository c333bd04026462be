package priority

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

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
	c.stopping, c.stopBegan = true, cmp.Or(c.stopBegan, c.Env.Now())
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
func (c *Controller) Stop() (*store.Parting, error) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.RefuseRequests()
	if c.machine == nil {
		return nil, nil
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

	parting, behind := c.parting(), c.leftBehind()
	c.finalHeartbeat = c.machine.FinalHeartbeat()
	err := c.reportLeftBehind(behind)
	c.machine = nil
	return parting, err
}

// leftBehind returns the running peers of an active node that stops as planned, if none is known to have its
// whole log. One is enough, because the others leave the active role to it.
//
// A peer runs if it was live when the stop began, so a standby that is down for good fails no stop.
func (c *Controller) leftBehind() (addrs []string) {
	if !c.stopping || !c.isActive() {
		return nil
	}

	end := c.Sender.Position()
	for _, addr := range c.otherPeers() {
		l, info := c.links[addr], c.machine.PeerInfo(addr)
		runs := c.machine.MayRun(addr) && info.Heard.Add(c.Env.Options().FailureTimeout) > c.stopBegan
		isNoStandby := l != nil && l.mode.InQuorum
		hasAcknowledged := l != nil && c.Sender.HasWholeLog(l.Link)
		switch {
		case !runs, isNoStandby:
		case hasAcknowledged, !info.Position.Before(end):
			return nil
		default:
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// reportLeftBehind tells those peers where the log ends, so that they wait for this node. That may not arrive
// either, so it also returns an error, unless no lock is held.
func (c *Controller) reportLeftBehind(addrs []string) error {
	if len(addrs) == 0 {
		return nil
	}

	c.finalHeartbeat.Position = c.Sender.Position() // The machine observed it before the last decisions.
	for _, addr := range addrs {
		c.send(addr, role.Message{Heartbeat: c.finalHeartbeat})
	}
	if c.Shards.Stats().Holders == 0 {
		return nil
	}
	c.Env.Log().Error("stopping before a standby has all locks: it may grant held keys; start this node again at once",
		zap.String("event", "standby-left-behind"), zap.Strings("peers", addrs))
	return fmt.Errorf("%w: %s", engine.ErrStandbyBehind, strings.Join(addrs, ", "))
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
