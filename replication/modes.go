package replication

import (
	"context"
	"slices"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/quorum"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/internal/store"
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
	q := quorum.New(n.parts, quorum.Parts{Budget: n.journalBudget, OnLeave: n.leaveQuorum, Merge: n.reconciler.MergeIntoCopy})
	q.SetEndedQuorum(n.store.EndedQuorum())
	return q
}

// restoreQuorum returns nil unless the journal is the whole log of a quorum. Of a damaged log it leaves
// only the damage, because the node must not vote by a part of its log. A log that the node has left
// gives way to a later state file.
func (n *Node) restoreQuorum(found *store.Found) (q *quorum.Engine, formed bool) {
	contents := found.Journal
	if !raftlog.Owns(contents) {
		return nil, false
	}
	found.Journal.Snapshot, found.Journal.Log = nil, nil
	found.Quorum = max(found.Quorum, store.UnknownQuorum)
	if contents.Damage != nil {
		return nil, false
	}

	q = n.newQuorum()
	formed, err := q.Restore(contents, n.clusterConfig)
	if err != nil {
		found.Journal.Damage = journal.DamagedSnapshot(err)
		n.shards.StartClock()
		return nil, false
	}
	if n.store.HasStateFileAfter(found, q.Describe().Generation) {
		n.shards.Clear()
		n.shards.StartClock()
		return nil, false
	}
	return q, formed
}

// startEngine starts the engine that is configured. But a node that belongs to a quorum starts there,
// because the others may still count on it.
func (n *Node) startEngine(ctx context.Context, found *store.Found, restored *quorum.Engine) {
	cfg := n.clusterConfig
	peers := slices.DeleteFunc(slices.Clone(cfg.Peers), func(addr string) bool { return addr == cfg.Advertise })
	if len(peers) == 0 && restored == nil {
		peers = n.priority.FindRunningPeers(ctx, cfg.Advertise) // The node has lost no locks that one of these still has.
	}

	var memory store.Memory
	if restored == nil {
		memory = n.store.Load(found, peers)
	} else {
		restored.Bar(n.store.JudgeQuorumLog(found, restored.Describe(), peers))
	}
	n.store.Start()

	switch {
	case restored != nil:
		n.runQuorum(restored)
	case found.Quorum != 0 && memory.Saved == nil:
		n.beginQuorum(engine.Switch{Generation: memory.Floor, Quorum: found.Quorum})
	case n.env.Options().Quorum:
		n.beginQuorum(n.priority.SkipToQuorum(memory))
	default:
		n.priority.Start(ctx, cfg, memory)
	}
	if len(cfg.Peers) < 2 {
		n.leaveQuorumLocked()
	}
}

func (n *Node) beginQuorum(from engine.Switch) {
	q := n.newQuorum()
	q.Begin(n.clusterConfig, from)
	n.runQuorum(q)
}

func (n *Node) runQuorum(q *quorum.Engine) {
	n.store.Journal.Close()
	n.setEngine(q)
	q.Start(n.clusterConfig)
}

func (n *Node) enterQuorum() {
	n.env.AwaitLock(&n.lifecycleMu)
	defer n.lifecycleMu.Unlock()
	if from, ok := n.priority.Detach(); ok {
		n.beginQuorum(from)
	}
}

func (n *Node) leaveQuorum() {
	n.env.AwaitLock(&n.lifecycleMu)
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
		n.store.LeaveQuorum(from.EndedQuorum)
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
