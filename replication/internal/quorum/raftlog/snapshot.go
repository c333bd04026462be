package raftlog

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
)

// The entries since the last snapshot may take 1/entriesDivisor of the memory for locks, or minEntryBytes.
// A follower that lags can double that. Each needs entryOverhead bytes beside its data.
const (
	entriesDivisor = 6
	minEntryBytes  = 1 << 20
	entryOverhead  = 160
)

// compactionDue reports whether a new member, the disk or the memory needs a new snapshot.
func (l *Log) compactionDue() bool {
	memory := l.Env.Options().Memory
	return l.snapshotState.Index < l.memberAddedAt || l.Budget.Due(l.files, l.Shards.Items()) ||
		memory > 0 && l.entryBytes > max(memory/entriesDivisor, minEntryBytes)
}

// snapshotJob is a snapshot on its way to the disk. It goes through these steps:
//
//	begin a new epoch ─► add the shards ─► wait for their decisions to be committed ─► commit
type snapshotJob struct {
	// rewrites reports whether the new epoch lacks a predecessor, so that entries have to wait.
	rewrites bool
	// state, version and head describe the log when the epoch began.
	state        State
	tableVersion uint64
	head         [][]byte
	file         *journal.Snapshot

	// shardsBegun reports whether the second step has begun, and finished whether it is over.
	shardsBegun, shardsDone bool
	// decided is the last decision that a leading table reflected, and items counts the locks.
	decided uint64
	items   int
}

// newSnapshotJob captures the log in memory. The caller writes no later entry to the current epoch.
func (l *Log) newSnapshotJob() *snapshotJob {
	entries := newEntriesRecord(nil).with(l.entriesAfter(l.state.Index)).finish(l.hard)
	l.entryBytes = 0
	l.snapshotting = &snapshotJob{
		state: l.state, tableVersion: l.tableVersion,
		head: [][]byte{jsonRecord(kindIdentity, l.identity), jsonRecord(kindState, l.state), entries},
	}
	return l.snapshotting
}

// beginRewrite starts a journal that has everything in memory.
func (l *Log) beginRewrite() {
	job := l.newSnapshotJob()
	job.rewrites, l.needsRewrite = true, false
	l.inFlight, l.responses, l.pending, l.mustSync = append(l.inFlight, l.responses...), nil, nil, false
	l.startWrite(func() error {
		l.files.Restart()
		job.file = l.files.NewSnapshot()
		return nil
	}, func() { l.addShards(job) })
}

// rotate syncs the seal, or else a power loss could make the journal look damaged.
func (l *Log) rotate(job *snapshotJob) error {
	err := l.files.Rotate()
	if err == nil {
		err = l.files.Sync()
	}
	if err == nil {
		job.file = l.files.NewSnapshot()
	}
	return err
}

// addShards writes the snapshot beside the entries that follow.
func (l *Log) addShards(job *snapshotJob) {
	job.shardsBegun = true
	var decided uint64
	var items int
	l.inBackground(func() error {
		for _, record := range job.head {
			job.file.Add(record)
		}
		items = store.AddShards(job.file, l.Shards, l.Env, func(shard int) uint64 {
			ahead := l.Batcher.decided()
			decided = max(decided, ahead)
			return max(l.replayer.Marks[shard], ahead)
		})
		return job.file.Finish()
	}, func(err error) {
		job.decided, job.items, job.shardsDone = decided, items, true
		if err != nil {
			l.fail(err)
		}
	})
}

// abandonSnapshot leaves the epoch without a snapshot, which only a rewrite can make up for.
func (l *Log) abandonSnapshot() {
	job := l.snapshotting
	l.snapshotting, l.needsRewrite = nil, true
	l.startWrite(func() error {
		if job.file != nil {
			job.file.Abandon()
		}
		return nil
	}, func() {})
}

func (l *Log) commitSnapshot() {
	job := l.snapshotting
	l.Budget.NoteSnapshot(job.file.Size(), job.items)
	limit := l.Budget.SegmentLimit(job.items)
	l.startWrite(func() error {
		if err := job.file.Commit(); err != nil {
			return err
		}
		return l.files.Trim(limit)
	}, func() {
		if l.snapshotting = nil; l.needsRewrite {
			return // The log in memory may be another one by now.
		}
		// Keep entries for a follower that lags, but not beyond the previous snapshot.
		_ = l.memory.Compact(min(job.state.Index, max(l.snapshotState.Index, l.Listener.Slowest()))) // It fails if they are gone already.
		if l.snapshotState = job.state; job.rewrites {
			l.finishRewrite()
		}
	})
}

func (l *Log) finishRewrite() {
	if l.err != nil {
		l.Env.Log().Info("the journal can be written again", zap.String("event", "journal-resumed"))
	}
	l.err = nil
	l.respond(&l.inFlight)
}
