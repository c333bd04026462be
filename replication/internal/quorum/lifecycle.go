package quorum

import (
	"context"
	"errors"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/replication/role"
)

// Restore loads the log that the previous process left in the journal, and reports whether its cluster is
// formed. After an error the journal is unusable, and the caller may call Begin instead.
func (e *Engine) Restore(c journal.Contents, cfg config.Cluster) (formed bool, err error) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	if err := e.raftLog.Restore(c); err != nil {
		e.Shards.Clear()
		return false, err
	}
	e.configure(cfg)
	if e.moved() && !e.raftLog.Formed() {
		e.resetLog(e.newIdentity(), nil)
	}
	return e.raftLog.Formed(), nil
}

// Describe describes the log that Restore has loaded.
func (e *Engine) Describe() store.QuorumLog {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	return store.QuorumLog{Generation: e.raftLog.State().Generation, Votes: e.raftLog.Formed() && !e.ended()}
}

// Bar keeps the log that Restore has loaded from voting. bar may be nil. Call it before Start.
func (e *Engine) Bar(bar *store.Bar) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	e.bar, e.barred = bar, e.raftLog.Identity().Node
}

// Begin prepares a node that has no Raft log. The tables hold its copy of the locks, which becomes the
// cluster's first snapshot if this node founds the cluster.
func (e *Engine) Begin(cfg config.Cluster, from engine.Switch) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	e.config, e.view.moves, e.committedRound = cfg, from.Moves, from.GateIndex
	if from.HeldOff > 0 {
		e.handoffs.holdOffs.Set(cfg.Advertise, e.Env.Now(), from.HeldOff)
	}
	id := e.newIdentity()
	id.Cluster = from.Quorum
	e.raftLog.Reset(id, raftlog.State{Time: e.Shards.Time(e.Env.Now()), Generation: from.Generation, Origin: from.Position, Descent: from.Descent})
}

// Start connects to the peers and starts Raft. From now on, only this engine may write the journal and set
// the service state.
func (e *Engine) Start(cfg config.Cluster) {
	e.Mu.Lock()
	e.configure(cfg)
	e.running, e.handoffs.holdOffs.Self = true, e.config.Advertise
	e.returns = e.Store.Returns()
	e.now = e.Env.Now()
	e.lastTick = role.Pulse{Now: e.now, Wall: e.Env.Wall()}
	e.view.since, e.view.leaderlessSince = e.lastTick.Wall, e.now
	e.view.endAlarm.Func = e.tick
	e.batcher.SkipTo(e.committedRound)
	e.State.Gate.Advance(e.committedRound)
	e.setService(service.Status{Mode: service.Buffering})
	e.Agreement.Configure(cfg)
	e.Transport = e.NewTransport(linkEvents{e})
	e.newRaft()
	e.Mu.Unlock()
	e.tick()
}

// Reconfigure applies a configuration that [Engine.CheckReload] has accepted, and the current options.
func (e *Engine) Reconfigure(cfg config.Cluster) {
	e.handleChange(func() {
		e.configure(cfg)
		e.handoffs.holdOffs.Self = e.config.Advertise
		e.Agreement.Configure(cfg)
		e.configureTransport()
		for _, p := range e.peers {
			p.CompareLists(e.config.Peers)
		}
		e.view.nextHeartbeat, e.nextRaftTick = e.now, min(e.nextRaftTick, e.now.Add(e.timeout()/ticksPerTimeout))
	})
}

// BeginStop implements [engine.Engine].
func (e *Engine) BeginStop() { e.handleChange(func() { e.stopping = true }) }

// Leaving implements [engine.Engine].
func (e *Engine) Leaving() bool {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	return e.leaving()
}

func (e *Engine) leaving() bool {
	return e.running && (e.handoffs.current != nil || e.lead != nil && (e.successor() != nil || !e.drained()))
}

// AwaitLeaving implements [engine.Engine]. If the log's files have been moved or deleted, it also waits for new ones.
func (e *Engine) AwaitLeaving(ctx context.Context) {
	e.waitWhile(ctx, e.leaving)
	e.Store.CheckDir() // This comes second, because a disk that hangs must not delay the handoff.
	e.handleChange(func() {})
	e.waitWhile(ctx, func() bool { return e.running && e.isRewriting() && !e.diskFailing() })
}

func (e *Engine) waitWhile(ctx context.Context, condition func() bool) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	e.WaitWhile(ctx, engine.MaxStopHandoff+e.timeout(), condition)
}

// Stop stops the engine, so that the node decides nothing more. It always returns nil, because the
// journal already has the locks.
func (e *Engine) Stop() (*store.Parting, error) {
	e.Mu.Lock()
	e.RefuseRequests()
	if e.lead != nil {
		e.Shards.Suspend()
		e.Clients.DropDelayed()
	}
	wasRunning := e.running
	e.halt()
	e.Mu.Unlock()

	if wasRunning {
		e.raftLog.Close()
	}
	return nil, nil
}

// halt ends all work. The caller closes the log once it has released the mutex.
func (e *Engine) halt() {
	e.running = false
	e.alarm.Stop()
	e.roundAlarm.Stop()
	e.view.endAlarm.Stop()
	e.raftLog.Stop()
	e.SignalChange()
}

// CheckStopped implements [engine.Engine].
func (e *Engine) CheckStopped() error {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	return errors.Join(e.CheckNoLinks(), e.alarm.CheckStopped(), e.roundAlarm.CheckStopped(),
		e.view.endAlarm.CheckStopped())
}
