package quorum

import (
	"context"
	"errors"
	"time"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/journal"
)

// Restore takes up the log of the previous process, and reports whether its cluster is formed. After
// an error, the journal is unusable and the caller may call Begin.
func (e *Engine) Restore(c journal.Contents, cfg config.Cluster) (formed bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.Log.Restore(c); err != nil {
		e.Shards.Clear()
		return false, err
	}
	if e.Configure(cfg); e.Moved() && !e.Log.Formed() {
		e.resetLog(e.newIdentity(), nil)
	}
	return e.Log.Formed(), nil
}

// Begin starts without a log. The tables hold this node's copy of the locks, which may found a cluster.
func (e *Engine) Begin(cfg config.Cluster, from priority.Switch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.Config, e.view.moves = cfg, from.Moves
	if from.HeldOff > 0 {
		e.handoffs.holdOffs.Set(cfg.Advertise, e.Env.Now(), from.HeldOff)
	}
	id := e.newIdentity()
	id.Cluster = from.Quorum
	e.Log.Reset(id, raftlog.State{Time: e.Shards.Time(e.Env.Now()), Generation: from.Generation, Origin: from.Position})
}

// Start joins the cluster. No other part may write the journal or the service state from now on.
func (e *Engine) Start(cfg config.Cluster) {
	e.mu.Lock()
	e.Configure(cfg)
	e.running, e.handoffs.holdOffs.Self = true, e.Config.Advertise
	e.Now, e.lastTick, e.lastWall = e.Env.Now(), e.Env.Now(), e.Env.Wall()
	e.view.since, e.view.leaderlessSince, e.view.endAlarm.Func = e.lastWall, e.Now, e.tick
	e.committedRound = e.Sender.IndexBase()
	e.batcher.SkipTo(e.committedRound)
	e.State.Gate.Advance(e.committedRound)
	e.State.SetSharedAllowed(true) // Every release with this package knows shared locks.
	e.setService(service.Status{Mode: service.Buffering})
	e.Agreement.Configure(cfg)
	e.transport = e.NewTransport(linkEvents{e})
	e.newRaft()
	e.mu.Unlock()
	e.tick()
}

// Reconfigure applies a configuration that [Engine.CheckReload] has accepted, and the current options.
func (e *Engine) Reconfigure(cfg config.Cluster) {
	e.handleChange(func() {
		e.Configure(cfg)
		e.handoffs.holdOffs.Self = e.Config.Advertise
		e.Agreement.Configure(cfg)
		e.configureTransport()
		e.view.nextHeartbeat, e.nextRaftTick = e.Now, min(e.nextRaftTick, e.Now.Add(e.Timeout()/ticksPerTimeout))
	})
}

// BeginStop announces a planned stop. An active node begins to hand off.
func (e *Engine) BeginStop() { e.handleChange(func() { e.stopping = true }) }

// Leaving reports whether a stopping node still has a handoff to finish.
func (e *Engine) Leaving() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.leaving()
}

func (e *Engine) leaving() bool {
	return e.running && (e.handoffs.current != nil || e.lead != nil && (e.successor() != nil || !e.drained()))
}

// AwaitLeaving waits a limited time for Leaving to turn false.
func (e *Engine) AwaitLeaving(ctx context.Context) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.waitWhile(ctx, maxStopHandoff+e.Timeout(), e.leaving)
}

// waitWhile releases mu while the condition holds, until the timeout or the end of ctx.
func (e *Engine) waitWhile(ctx context.Context, timeout time.Duration, condition func() bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for condition() && ctx.Err() == nil {
		if e.changed == nil {
			e.changed = make(chan struct{})
		}
		changed := e.changed
		e.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		e.mu.Lock()
	}
}

func (e *Engine) signalChange() {
	if e.changed != nil {
		close(e.changed)
		e.changed = nil
	}
}

// Stop ends all decisions. It returns false, because the journal has the locks and none need saving.
func (e *Engine) Stop() (mustSave bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.State.Mode() != service.Redirecting {
		e.State.Set(service.Status{Mode: service.Refusing})
	}
	if e.lead != nil {
		e.Shards.Suspend()
		e.DropDelayed()
	}
	e.halt()
	return false
}

func (e *Engine) halt() {
	if e.running {
		e.running = false
		e.alarm.Stop()
		e.roundAlarm.Stop()
		e.view.endAlarm.Stop()
		e.Log.Close()
		e.signalChange()
	}
}

// CloseLinks closes the links to all peers, after Stop or Detach.
func (e *Engine) CloseLinks() { e.transport.Close() }

// CheckStopped verifies that no link or timer is left after CloseLinks.
func (e *Engine) CheckStopped() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return errors.Join(env.CheckNone("links", priority.CountNetworkLinks(&e.linksByConn)), e.alarm.CheckStopped(), e.roundAlarm.CheckStopped(),
		e.view.endAlarm.CheckStopped())
}
