package replication

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/replication/revocation"
)

// Settings is everything that a node runs with. [Node.Reconfigure] can change all but Journal and History.
type Settings struct {
	Options Options
	Cluster Cluster
	// Storage keeps the generation and the saved locks, under keys that begin with Prefix.
	Storage Storage
	Prefix  string
	// Journal is the local directory for the journal. Without one, a crash loses the node's locks.
	// Only Start reads it.
	Journal JournalDir
	// History is the local directory for the history. Without one, a restart loses it.
	History JournalDir
	// Answer answers the questions of peers. It may be nil.
	Answer Answerer
	// TurnedAway counts the connections that a limit of the process kept from reaching the node. It
	// may be nil.
	TurnedAway func() uint64
	// AdmittedLate counts the connections that reached the node at its advertised port after they had
	// waited behind other handshakes. While it grows, a slow answer there is no failure. It may be nil.
	AdmittedLate func() uint64
	// Listens reports whether another process accepts TCP connections at addr. A node asks that about each peer
	// of its last cluster that Cluster.Peers lacks, and grants nothing while one listens. If it is nil, the node
	// tries Cluster.Dial, and cannot tell an address that now leads to itself.
	Listens func(ctx context.Context, addr string) bool
	// Log must not block, because the node logs while it holds mutexes.
	Log *zap.Logger
	// Audit receives the audit trail, unless it is nil. If it blocks for long, clients wait.
	Audit *zap.Logger
}

// phase only orders the calls of Start and Shutdown.
type phase uint8

const (
	unstarted phase = iota
	running
	stopped
)

// CheckReload returns an error if Reconfigure must not be called with these settings, because the node would
// leave a cluster that still runs, or a quorum could lose its majority. The error says what to do instead.
func (n *Node) CheckReload(s Settings) error {
	n.env.AwaitLock(&n.lifecycleMu)
	defer n.lifecycleMu.Unlock()
	return n.engine().CheckReload(s.Cluster, &s.Options)
}

// Reconfigure applies new settings, also to open connections. A node whose address changes hands
// off if it is active, and joins the cluster again.
func (n *Node) Reconfigure(s Settings) {
	n.env.AwaitLock(&n.lifecycleMu)
	defer n.lifecycleMu.Unlock()
	n.configure(s)
	n.sessions.ApplyRules()
	if n.phase == running {
		n.engine().Reconfigure(s.Cluster)
	}
	n.store.Journal.Housekeep()
	n.store.RequestBound() // A new storage does not know the generation yet.
}

func (n *Node) configure(s Settings) {
	old := n.env.Options()
	if s.Options.MaxConnectionAge != old.MaxConnectionAge {
		n.sessions.ResetConnAges()
	}
	n.clusterConfig = s.Cluster
	n.parts.SelfCheck.Configure(s.Cluster)
	s.Options.Sync = s.Options.Sync || s.Options.Quorum
	s.Options.Audited = s.Audit != nil
	s.Options.Access = s.Options.Access.At(n.env.Wall())
	if n.hadDoor.Load() || len(s.Cluster.Peers) > 1 {
		s.Options.RequestLease = 0
	}
	n.env.SetOptions(s.Options)
	n.env.SetLog(s.Log)
	n.followDoors(old.Private())
	n.answerer.Store(&s.Answer)
	n.turnedAwayEarly.Store(&s.TurnedAway)
	n.admittedLate.Store(&s.AdmittedLate)
	if s.Listens == nil {
		s.Listens = canDial(s.Cluster)
	}
	n.listensAt.Store(&s.Listens)
	n.trail.Configure(s.Audit, old.Access, s.Options.Access)
	n.ledger.Configure(&s.Options)
	n.store.Configure(s.Storage, s.Prefix)
	n.shards.Configure()
	n.relaysIn.SetPeers(s.Cluster.Peers)
	n.relaysOut.Configure(peer.Config{
		Self: s.Cluster.Advertise, Peers: s.Cluster.Peers, Secrets: s.Cluster.Secrets, Dial: s.Cluster.Dial, Timeout: s.Options.FailureTimeout,
	})
	n.history.SetAddress(s.Cluster.Advertise)
	n.history.Configure()
}

// SetRevoked replaces only the revocation lists. They apply to open connections too.
func (n *Node) SetRevoked(lists *revocation.Lists) {
	n.env.UpdateOptions(func(o *Options) { o.Revoked = lists })
	n.sessions.ApplyRules()
}

// SetCertificates tells the node which certificates it presents and trusts. The status of every node shows
// their ends, and the node hands off once a served one has expired.
func (n *Node) SetCertificates(all []Certificate) { n.parts.SelfCheck.SetCertificates(all) }

func (n *Node) runHousekeeping() {
	ticker := time.NewTicker(session.HousekeepingInterval)
	defer ticker.Stop()
	samples := time.NewTicker(sampleInterval)
	defer samples.Stop()
	for {
		select {
		case <-n.env.Context.Done():
			return
		case <-ticker.C:
			n.housekeep()
		case <-samples.C:
			n.sampleIncidents()
		}
	}
}

func (n *Node) housekeep() {
	n.ledger.Prune()
	n.store.Journal.Housekeep()
	n.trail.Housekeep()
	n.sessions.Housekeep()
	n.shards.Pools.Housekeep()
	// The history comes after the pools. They have just stopped watching the members of pools without waiters,
	// so the record of a last waiter must be completed now, before the holds that explain it end unseen.
	n.history.Housekeep()
	n.ledger.Reached.Set(quota.OpenFiles, readCounter(&n.turnedAwayEarly))
	n.ledger.LogReached(n.env.Wall(), n.env.Log())
	n.shards.CollectGrants()
	n.shards.LastGrants.PruneRetired()
	n.deadlocks.Housekeep(n.ledger.Waiters.Used() > 0, n.Serving())
}

// BeginShutdown announces a planned stop without waiting. An active node begins to hand off.
func (n *Node) BeginShutdown() { n.engine().BeginStop() }

// Leaving reports whether a stopping node still has a handoff to finish, or locks to pass to the
// active node.
func (n *Node) Leaving() bool { return n.engine().Leaving() }

// Shutdown stops the node. It hands off, or saves the locks for the next start if no other node has
// them. Then it writes the pending replies and closes all connections, by force once ctx ends.
// If the disk hangs, it returns [ErrDiskHangs] shortly after that. If a running standby
// still lacks locks, it returns [ErrStandbyBehind]. Later calls do nothing.
func (n *Node) Shutdown(ctx context.Context) error {
	var first bool
	done := make(chan error, 1)
	go func() {
		n.env.AwaitLock(&n.lifecycleMu)
		defer n.lifecycleMu.Unlock()
		if first = n.phase != stopped; !first {
			done <- nil
			return
		}
		if n.phase == running {
			n.engine().BeginStop()
			n.engine().AwaitLeaving(ctx)
		}
		done <- n.finishShutdown(ctx)
	}()
	for deadline, late := ctx.Done(), (<-chan time.Time)(nil); ; {
		select {
		case <-deadline:
			deadline, late = nil, time.After(closeTime)
		case <-late:
			n.sessions.Abort()
			n.env.Log().Error("gave up waiting for the disk: the stop is incomplete", zap.String("event", "stop-abandoned"))
			return errors.Join(ErrDiskHangs, ctx.Err())
		case err := <-done:
			if first {
				n.trail.Close()
				n.env.FlushLog()
			}
			return err
		}
	}
}

// closeTime is how long a stop may take after its deadline. No access to a disk can be interrupted.
const closeTime = 500 * time.Millisecond

func (n *Node) finishShutdown(ctx context.Context) error {
	n.sessions.RetryBuffered() // Apply the releases that waited for a handoff that failed.
	n.history.BeginClose()
	defer n.history.AwaitClosed(ctx)
	defer n.saveLastGrants(ctx)
	if n.phase == running {
		defer n.store.Close()
	}
	defer n.relaysIn.Close()

	parting, stopErr := n.engine().Stop()
	if parting == nil {
		n.engine().CloseLinks() // First, because the active node may be waiting for acknowledgements.
		n.stopBackground()
		n.sessions.Close(ctx)
		return stopErr
	}
	defer n.engine().CloseLinks()
	n.stopBackground()
	if n.env.Simulated {
		defer n.sessions.Close(ctx)
		return errors.Join(stopErr, n.store.Save(ctx, parting))
	}
	// Concurrently, so that a hanging storage does not cost the clients their last replies.
	saved := make(chan error, 1)
	go func() { saved <- n.store.Save(ctx, parting) }()
	n.sessions.Close(ctx)
	return errors.Join(stopErr, <-saved)
}

// stopBackground answers the buffered requests, and ends the loops and the watchers.
func (n *Node) stopBackground() {
	n.phase = stopped
	n.relaysOut.Stop()
	n.sessions.RetryBuffered()
	n.env.Stop()
	n.hub.Close()
}
