package replication

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/replication/internal/quorum"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/journal"
)

// engine decides which node is active, and replicates the locks. Package cluster has the one for
// async and sync replication, and package quorum the other. One runs at a time.
type engine interface {
	Reconfigure(cfg Cluster)
	RecheckClock()
	Status() Status
	AcceptPeer(conn net.Conn, first []byte) error

	RequestHandoff(to string, keep time.Duration) error
	AwaitHandoff(ctx context.Context) (active string, err error)
	DrainStandby(keep time.Duration) (active string)
	NotActiveError() error

	BeginStop()
	Leaving() bool
	AwaitLeaving(ctx context.Context)
	Stop() (mustSave bool)
	CloseLinks()
	CheckStopped() error
}

func (n *Node) engine() engine {
	if q := n.quorum.Load(); q != nil {
		return q
	}
	return n.cluster
}

func (n *Node) newQuorum() *quorum.Engine {
	var q *quorum.Engine
	q = quorum.New(quorum.Parts{
		Parts: n.cluster.Parts, Dir: n.journalDir, Budget: n.journalBudget, DropDelayed: n.sessions.DropDelayed, OnLeave: n.leaveQuorum,
		OnJoin: func(id uint64) { n.rememberMembership(q, id) },
	})
	q.SetEndedQuorum(n.cluster.EndedQuorum())
	return q
}

// prepareEngine reads the journal, and returns the engine to start if that is the quorum's. A node
// that belongs to a quorum starts there even if it is configured otherwise, because the others may
// still count on it.
func (n *Node) prepareEngine(ctx context.Context, s *Settings) (*quorum.Engine, error) {
	var contents journal.Contents
	var member uint64
	if n.journalDir = s.Journal; s.Journal != nil {
		var err error
		if contents, err = n.store.Open(s.Journal, n.journalBudget); err != nil {
			return nil, err
		}
		n.cluster.SetEndedQuorum(n.readQuorumNote(endedNote))
		member = n.readQuorumNote(memberNote)
	}
	if raftlog.Owns(contents) {
		if q, err := n.restoreQuorum(s, &contents); q != nil || err != nil {
			return q, err
		}
		member = max(member, unknownQuorum)
	}
	lostLog := member != 0 && member != n.cluster.EndedQuorum() && contents.Snapshot == nil
	if err := n.checkQuorumDir(&s.Options); err != nil {
		return nil, err
	}
	if err := n.store.Load(ctx, &contents, lostLog || s.Options.Durable()); err != nil || !lostLog || n.store.Saved() != nil {
		return nil, err
	}
	q := n.newQuorum()
	q.Begin(s.Cluster, priority.Switch{Generation: n.store.LastBound(), Quorum: member})
	return q, nil
}

// restoreQuorum returns nil if the log is damaged, and leaves only the damage in contents. The node
// must not vote by a part of its log.
func (n *Node) restoreQuorum(s *Settings, contents *journal.Contents) (*quorum.Engine, error) {
	if contents.Damage == nil {
		q := n.newQuorum()
		formed, err := q.Restore(*contents, s.Cluster)
		switch {
		case err == nil && formed:
			return q, nil
		case err == nil:
			return q, n.checkQuorumDir(&s.Options)
		}
		contents.Damage = journal.DamagedSnapshot(err)
		n.shards.StartClock()
	}
	contents.Snapshot, contents.Log = nil, nil
	return nil, nil
}

func (n *Node) checkQuorumDir(o *Options) error {
	if !o.Quorum {
		return nil
	}
	if n.journalDir == nil {
		return errors.New("replication quorum needs a directory for the journal")
	}
	if err := journal.Probe(n.journalDir); err != nil {
		return fmt.Errorf("replication quorum needs a writable data directory: %w", err)
	}
	return nil
}

// startEngine starts the restored quorum, or else the engine that is configured.
func (n *Node) startEngine(ctx context.Context, restored *quorum.Engine) {
	switch {
	case restored != nil:
		n.runQuorum(restored)
		if len(n.clusterConfig.Peers) < 2 {
			n.leaveQuorumLocked()
		}
	case n.env.Options().Quorum:
		n.beginQuorum(n.loadCopy())
	default:
		n.cluster.Start(ctx, n.clusterConfig)
	}
}

// loadCopy fills the tables with the locks that this node had before it was configured for a quorum.
func (n *Node) loadCopy() priority.Switch {
	stored, saved := n.store.LastBound(), n.store.Saved()
	if saved == nil {
		return priority.Switch{Generation: stored}
	}
	n.store.Restore(saved)
	return priority.Switch{Generation: stored, Position: oplog.Position{Generation: saved.Generation, Index: saved.Index}}
}

func (n *Node) beginQuorum(from priority.Switch) {
	q := n.newQuorum()
	q.Begin(n.clusterConfig, from)
	n.runQuorum(q)
}

func (n *Node) runQuorum(q *quorum.Engine) {
	n.cluster.GiveUpUnmerged()
	n.store.Journal.Close()
	n.quorum.Store(q)
	q.Start(n.clusterConfig)
}

func (n *Node) enterQuorum() {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	if from, ok := n.cluster.Detach(); ok {
		n.beginQuorum(from)
	}
}

func (n *Node) leaveQuorum() {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	n.leaveQuorumLocked()
}

func (n *Node) leaveQuorumLocked() {
	q := n.quorum.Load()
	if q == nil {
		return
	}
	from, ok := q.Detach()
	if !ok {
		return
	}
	q.CloseLinks()
	if from.EndedQuorum != 0 {
		n.rememberEndedQuorum(from.EndedQuorum)
	}
	n.store.Follow(from.Generation)
	if from.EndedQuorum != 0 && n.env.Options().Quorum {
		n.beginQuorum(from) // The switch was taken back, so this node waits for the next quorum.
		return
	}
	n.store.Journal.Pause() // The next snapshot, or the next node to follow, removes the quorum's log.
	n.quorum.Store(nil)
	n.cluster.Attach(n.clusterConfig, from)
}

// CheckReload returns an error if Reconfigure must not be called with these settings, because a
// cluster with quorum replication could lose its majority. The error says what to do instead.
func (n *Node) CheckReload(s Settings) error {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	if q := n.quorum.Load(); q != nil {
		return q.CheckReload(s.Cluster, &s.Options)
	}
	if n.phase != running || n.env.Options().Quorum {
		return nil
	}
	return n.checkQuorumDir(&s.Options)
}
