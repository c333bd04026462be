package replication

import (
	"context"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quorum"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/journal"
)

// This file is the switch of modes. It alone knows which engine runs.

// engine returns the engine that runs now.
func (n *Node) engine() engine.Engine { return *n.current.Load() }

// setEngine switches to another engine. No shard may decide meanwhile.
func (n *Node) setEngine(e engine.Engine) {
	n.shards.SetRecorder(e)
	n.current.Store(&e)
}

// runningQuorum returns nil unless the quorum's engine runs.
func (n *Node) runningQuorum() *quorum.Engine {
	q, _ := n.engine().(*quorum.Engine)
	return q
}

func (n *Node) newQuorum() *quorum.Engine {
	var q *quorum.Engine
	q = quorum.New(n.parts, quorum.Parts{
		Budget: n.journalBudget, OnLeave: n.leaveQuorum, OnJoin: func(id uint64) { n.rememberMembership(q, id) },
	})
	q.SetEndedQuorum(n.priority.EndedQuorum())
	return q
}

// prepareEngine reads the journal, and returns the engine to start if that is the quorum's. A node
// that belongs to a quorum starts there even if it is configured otherwise, because the others may
// still count on it.
func (n *Node) prepareEngine(ctx context.Context, s *Settings) (*quorum.Engine, error) {
	var contents journal.Contents
	var member uint64
	if n.parts.Dir = s.Journal; s.Journal != nil {
		var err error
		if contents, err = n.store.Open(s.Journal, n.journalBudget); err != nil {
			return nil, err
		}
		n.priority.SetEndedQuorum(n.readQuorumNote(endedNote))
		member = n.readQuorumNote(memberNote)
	}
	if raftlog.Owns(contents) {
		if q, err := n.restoreQuorum(s, &contents); q != nil || err != nil {
			return q, err
		}
		member = max(member, unknownQuorum)
	}
	lostLog := member != 0 && member != n.priority.EndedQuorum() && contents.Snapshot == nil
	if err := n.parts.CheckQuorumDir(&s.Options); err != nil {
		return nil, err
	}
	if err := n.store.Load(ctx, &contents, lostLog || s.Options.Durable()); err != nil || !lostLog || n.store.Saved() != nil {
		return nil, err
	}
	q := n.newQuorum()
	q.Begin(s.Cluster, engine.Switch{Generation: n.store.LastBound(), Quorum: member})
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
			return q, n.parts.CheckQuorumDir(&s.Options)
		}
		contents.Damage = journal.DamagedSnapshot(err)
		n.shards.StartClock()
	}
	contents.Snapshot, contents.Log = nil, nil
	return nil, nil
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
		n.priority.Start(ctx, n.clusterConfig)
	}
}

// loadCopy fills the tables with the locks that this node had before it was configured for a quorum.
func (n *Node) loadCopy() engine.Switch {
	stored, saved := n.store.LastBound(), n.store.Saved()
	if saved == nil {
		return engine.Switch{Generation: stored}
	}
	n.store.Restore(saved)
	return engine.Switch{Generation: stored, Position: oplog.Position{Generation: saved.Generation, Index: saved.Index}}
}

func (n *Node) beginQuorum(from engine.Switch) {
	q := n.newQuorum()
	q.Begin(n.clusterConfig, from)
	n.runQuorum(q)
}

func (n *Node) runQuorum(q *quorum.Engine) {
	n.priority.GiveUpUnmerged()
	n.store.Journal.Close()
	n.setEngine(q)
	q.Start(n.clusterConfig)
}

func (n *Node) enterQuorum() {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	if from, ok := n.priority.Detach(); ok {
		n.beginQuorum(from)
	}
}

func (n *Node) leaveQuorum() {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	n.leaveQuorumLocked()
}

func (n *Node) leaveQuorumLocked() {
	q := n.runningQuorum()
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
	n.setEngine(n.priority)
	n.priority.Attach(n.clusterConfig, from)
}
