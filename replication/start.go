package replication

import (
	"context"

	"github.com/caddylock/caddylock/replication/internal/quorum"
	"github.com/caddylock/caddylock/replication/internal/store"
)

// largeFiles is the size from which a node of a cluster loads its locks in the background. Its caller may
// listen only after Start, and its peers take it for dead if that takes more than two heartbeats.
const largeFiles = 1 << 20

// Start restores the saved locks and joins the cluster. A single node grants locks when Start
// returns, unless its [Status] has a reason not to, or it last ran in a cluster: see Settings.Listens. A node of a cluster may still be loading its locks,
// and tells its peers so. Start fails if the journal cannot be read, if access
// to a file is denied, or if a quorum's journal cannot be written. Other failures are logged.
func (n *Node) Start(ctx context.Context, s Settings) error {
	if err := s.Options.Validate(); err != nil {
		return err
	}

	n.env.AwaitLock(&n.lifecycleMu)
	found, restored, err := n.open(ctx, s)
	if err != nil {
		n.lifecycleMu.Unlock()
		return err
	}

	n.phase = running
	n.history.Open(s.History, n.store.CheckOwner)
	n.sessions.IdentifyEarlyClients()
	n.store.SyncLastGrants(ctx)
	if n.env.Simulated || restored != nil || len(s.Cluster.Peers) < 2 || found.Size() < largeFiles {
		n.finishStart(ctx, found, restored)
		return nil
	}

	n.loading.Store(true)
	n.sessions.Start()
	n.env.Go(func() { n.finishStart(n.env.Context, found, nil) })
	return nil
}

// open is the part of a start that can fail. It returns the engine too, if the journal is a quorum's log.
func (n *Node) open(ctx context.Context, s Settings) (*store.Found, *quorum.Engine, error) {
	if n.phase != unstarted {
		return nil, nil, ErrStarted
	}
	if err := s.Cluster.ValidateFor(&s.Options); err != nil {
		return nil, nil, err
	}

	n.configure(s)
	found, err := n.store.Open(ctx, s.Journal, n.journalBudget)
	if err != nil {
		return nil, nil, err
	}
	n.parts.Dir = n.store.Dir()

	restored, formed := n.restoreQuorum(found)
	if !formed {
		err = n.parts.CheckQuorumDir(&s.Options)
	}
	if err != nil {
		n.shards.Clear()
		n.shards.StartClock()
	}
	return found, restored, err
}

// finishStart loads the locks and starts an engine. It then releases lifecycleMu, which Start has taken.
func (n *Node) finishStart(ctx context.Context, found *store.Found, restored *quorum.Engine) {
	defer n.lifecycleMu.Unlock()
	n.startEngine(ctx, found, restored)
	n.loading.Store(false)
	n.started.Store(true)

	n.env.StartLoop(n.runHousekeeping)
	n.env.StartLoop(n.store.Run)
	n.env.StartLoop(n.spreadAlerts)
	n.env.StartLoop(n.copyHistory)
	n.env.StartLoop(n.parts.SelfCheck.Run)
	n.sessions.Start()
}
