package raftlog

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
)

// The log takes a snapshot when the entries since the last one use more than 1/entriesDivisor of the
// memory for locks, and more than minEntryBytes. Entries that it keeps for a lagging follower can double
// that amount. An entry uses entryOverhead bytes in addition to its data.
const (
	entriesDivisor = 6
	minEntryBytes  = 1 << 20
	entryOverhead  = 160
)

// compactionDue reports whether the log needs a new snapshot: because a learner was added, the journal has
// outgrown its budget, or the entries use too much memory.
func (l *Log) compactionDue() bool {
	memory := l.Env.Options().Memory
	// Counting the items reads every shard, so try the smallest budget first.
	outgrown := l.Budget.Due(l.files, 0) && l.Budget.Due(l.files, l.Shards.Items())
	return l.snapshotState.Index < l.memberAddedAt || outgrown ||
		memory > 0 && l.entryBytes > max(memory/entriesDivisor, minEntryBytes)
}

// snapshotJob is a snapshot that the log is writing to the journal. It has four steps:
//
//  1. Begin a new epoch of the journal (see package journal).
//  2. Write the shards.
//  3. Wait until Raft has committed every decision in them.
//  4. Commit the file, which replaces the previous snapshot.
type snapshotJob struct {
	// rewrites reports whether the snapshot begins a new journal. New entries must then wait for step 4.
	rewrites bool
	// state, tableVersion and head describe the log at step 1.
	state        State
	tableVersion uint64
	head         [][]byte
	file         *journal.Snapshot

	// shardsBegun and shardsDone report whether step 2 has begun and ended.
	shardsBegun, shardsDone bool
	// decided is the number of decisions that step 3 waits for. It is 0 if this node did not lead during
	// step 2. items counts the holders and waiters in the snapshot.
	decided uint64
	items   int
}

// newSnapshotJob starts a snapshot of the log in memory, including its unapplied entries. The caller must
// write all later entries to the journal's next epoch.
func (l *Log) newSnapshotJob() *snapshotJob {
	entries := newEntriesRecord(nil).with(l.entriesAfter(l.state.Index)).finish(l.hard)
	l.entryBytes = 0
	l.snapshotting = &snapshotJob{
		state: l.state, tableVersion: l.tableVersion,
		head: [][]byte{jsonRecord(kindIdentity, l.identity), jsonRecord(kindState, l.state), entries},
	}
	return l.snapshotting
}

// beginRewrite replaces the journal with a new one, written from the log in memory.
func (l *Log) beginRewrite() {
	job := l.newSnapshotJob()
	job.rewrites, l.needsRewrite = true, false
	l.inFlight, l.responses, l.pending, l.mustSync = append(l.inFlight, l.responses...), nil, nil, false
	l.startWrite(func() error {
		l.BeforeRewrite(l.noteProgress)
		l.files.Restart()
		job.file = l.files.NewSnapshot()
		return nil
	}, func() { l.addShards(job) })
}

// rotate begins the journal's next epoch and creates the job's file. It syncs the seal of the old epoch,
// because a power loss could otherwise make the journal look damaged.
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

// addShards writes the snapshot's head and shards in the background. Unless this is a rewrite, the log
// goes on appending entries meanwhile.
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
			l.Fail(err)
		}
	})
}

// abandonSnapshot discards the unfinished snapshot and schedules a rewrite, because the journal cannot
// rotate again while its current epoch has no snapshot.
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

// commitSnapshot makes the finished snapshot valid, and then frees the entries that it replaces.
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
			return // The log in memory may have been replaced meanwhile.
		}
		// Keep the entries that a lagging follower needs, unless they precede the previous snapshot.
		_ = l.memory.Compact(min(job.state.Index, max(l.snapshotState.Index, l.Listener.Slowest()))) // It fails if they are gone already.
		if l.snapshotState = job.state; job.rewrites {
			l.finishRewrite()
		}
	})
}

// finishRewrite clears the journal's error, and releases the responses that waited for the rewrite.
func (l *Log) finishRewrite() {
	if l.err != nil {
		l.Env.Log().Info("the journal can be written again", zap.String("event", "journal-resumed"))
	}
	l.err = nil
	l.respond(&l.inFlight)
}
