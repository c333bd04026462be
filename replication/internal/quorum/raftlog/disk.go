package raftlog

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
)

const (
	// retryInterval is the pause after a failed access to the journal.
	retryInterval = time.Second
	// maxIdleRecord is the largest buffer that is kept for the next write.
	maxIdleRecord = 1 << 20
)

// disk is the part of a Log that writes the journal. It runs one write at a time, and each write puts all
// pending entries into one record. A power loss can therefore tear only the last record.
type disk struct {
	// Only the running write may use files, if a write is running.
	files *journal.Files
	// ioMu is read-locked during background work, so that Close can wait for it.
	ioMu    sync.RWMutex
	stopped atomic.Bool

	// pending collects the entries for the next write, and spare is a buffer for reuse. mustSync reports
	// whether that write is needed. responses are held until it has finished.
	pending, spare entriesRecord
	mustSync       bool
	responses      []*pb.Message
	// inFlight has the responses that are held until the running write or rewrite has finished.
	inFlight []*pb.Message
	writing  bool
	// A write can take several calls to the disk. callBegan is when the running write began its current one,
	// and longestCall is its longest finished one. callMu guards both.
	callMu      sync.Mutex
	callBegan   lockcore.Instant
	longestCall time.Duration
	// lastLongestCall is longestCall of the last finished write.
	lastLongestCall time.Duration

	// lastWrite is how long the last write and its sync took.
	lastWrite time.Duration
	// worker runs the writes that no event loop takes. A new goroutine for each would first have to grow
	// its stack for Raft.
	worker env.DiskWorker

	// needsRewrite reports whether the journal differs from the log in memory in a way that appending
	// cannot repair.
	needsRewrite bool
	snapshotting *snapshotJob
	// snapshotState is the state of the last snapshot that was committed to the disk.
	snapshotState State
	// entryBytes estimates the memory of the entries that were appended since the last snapshot began.
	entryBytes int64

	err     error
	retryAt lockcore.Instant
	size    int64
}

func (l *Log) pendingRecord() entriesRecord {
	if len(l.pending) == 0 {
		l.pending, l.spare = newEntriesRecord(l.spare), nil
	}
	return l.pending
}

// Flush starts the next write to the journal, unless one is running. Call it after every change to the
// log, and after [Listener.Progressed].
func (l *Log) Flush() {
	switch s := l.snapshotting; {
	case l.writing, l.stopped.Load(), l.halted:
	case l.reloadDue:
		l.beginReload()
	case s != nil && (!s.shardsBegun || s.shardsDone && (l.needsRewrite || s.tableVersion != l.tableVersion)):
		l.abandonSnapshot()
	case s != nil && s.shardsDone && l.state.Decisions >= s.decided:
		l.commitSnapshot()
	case l.needsRewrite:
		if s == nil && l.mode == following && l.retryAt <= l.Env.Now() {
			l.beginRewrite()
		}
	case s != nil && (s.rewrites || !s.shardsDone && l.files.Appended() > l.Budget.SegmentLimit(l.Shards.Items())):
		// New entries wait for the snapshot, because it begins a new journal or the segment is full.
	default:
		compacts := s == nil && l.mode != unloaded && l.compactionDue()
		if l.mustSync || compacts {
			l.writePending(compacts)
		} else {
			l.respond(&l.responses)
		}
	}
}

// writePending writes and syncs the pending entries and the hard state. If compacts is set, it then starts
// a snapshot.
func (l *Log) writePending(compacts bool) {
	record := l.pendingRecord().finish(l.hard)
	l.inFlight, l.responses, l.pending, l.mustSync = l.responses, nil, nil, false
	var job *snapshotJob
	if compacts {
		job = l.newSnapshotJob()
	}
	var took time.Duration
	run := l.newWrite(func() error {
		defer func(began lockcore.Instant) { took = l.Env.Now().Since(began) }(l.Env.Now())
		err := l.files.Append(record)
		if err == nil {
			err = l.files.Sync()
		}
		if err == nil && compacts {
			err = l.rotate(job)
		}
		return err
	}, func() {
		l.lastWrite = took
		if cap(record) <= maxIdleRecord {
			l.spare = record
		}
		l.respond(&l.inFlight)
		if compacts {
			l.addShards(job)
		}
	})
	if compacts || !l.Listener.Offer(run, l.lastWrite) {
		l.Env.GoToWorker(&l.worker, run)
	}
}

func (l *Log) respond(responses *[]*pb.Message) {
	if taken := *responses; len(taken) > 0 {
		*responses = nil
		l.Listener.Stored(taken)
	}
}

// startWrite runs work in the background, with exclusive use of the files. If work succeeds, it calls done
// under the mutex. Otherwise it marks the journal as failed.
func (l *Log) startWrite(work func() error, done func()) {
	l.Env.GoToWorker(&l.worker, l.newWrite(work, done))
}

// newWrite is like startWrite, but returns the write for the caller to run.
func (l *Log) newWrite(work func() error, done func()) (run func()) {
	l.writing = true
	l.callMu.Lock()
	l.callBegan, l.longestCall = l.Env.Now(), 0
	l.callMu.Unlock()

	return l.newWork(work, func(err error) {
		l.lastLongestCall = l.LongestCall()
		l.writing, l.size = false, l.files.Size()+l.Budget.SnapshotBytes()
		if err != nil {
			l.Fail(err)
		} else {
			done()
		}
	})
}

func (l *Log) inBackground(work func() error, done func(error)) {
	l.Env.GoToDisk(l.newWork(work, done))
}

// newWork returns a function that runs work without the mutex, and then done with the mutex held.
func (l *Log) newWork(work func() error, done func(error)) (run func()) {
	return func() {
		if !l.ioMu.TryRLock() {
			return // Close has begun.
		}
		var err error
		if !l.stopped.Load() {
			err = work()
		}
		l.ioMu.RUnlock()

		l.Mutex.Lock()
		defer l.Mutex.Unlock()
		if l.stopped.Load() {
			return
		}
		done(err)
		l.Listener.Progressed()
	}
}

// Fail records a journal error, and holds back all responses until a rewrite has succeeded. The log cannot
// simply retry, because a file's content is unknown after a failed sync.
func (l *Log) Fail(err error) {
	l.err, l.needsRewrite, l.retryAt = err, true, l.Env.Now().Add(retryInterval)
	l.Env.RepeatLog().Error("cannot use the journal: this node does not count for the majority", zap.String("event", "quorum-journal-failed"), zap.Error(err))
}

// halt is like Fail for an error that a rewrite cannot repair. The log stops applying and writing.
func (l *Log) halt(err error) {
	l.halted = true
	l.Fail(errors.Join(err, errors.New("restart this node")))
}

// Tick follows steps of the wall clock, and retries a failed load of the tables. Call it regularly.
func (l *Log) Tick() {
	l.worker.Stop() // An idle log keeps no goroutine.
	l.checkWallClock()
	if l.retryAt <= l.Env.Now() {
		l.reload()
	}
}

// Rewrite replaces the journal with a new one, written from the log in memory, once the tables do not lead.
func (l *Log) Rewrite() { l.needsRewrite = true }

// Err returns why the journal cannot be used, or nil.
func (l *Log) Err() error { return l.err }

// Writable reports whether the log can append to the journal, which it cannot before or during a rewrite.
func (l *Log) Writable() bool {
	return !l.needsRewrite && (l.snapshotting == nil || !l.snapshotting.rewrites)
}

// noteProgress notes that a call to the disk has returned. It runs without the log's mutex.
func (l *Log) noteProgress() {
	l.callMu.Lock()
	defer l.callMu.Unlock()
	now := l.Env.Now()
	l.longestCall = max(l.longestCall, now.Since(l.callBegan))
	l.callBegan = now
}

// LongestCall returns the longest time that the running write has waited for one call to the disk, including
// the current call. It returns 0 if no write is running.
func (l *Log) LongestCall() time.Duration {
	if !l.writing {
		return 0
	}
	l.callMu.Lock()
	defer l.callMu.Unlock()
	return max(l.longestCall, l.Env.Now().Since(l.callBegan))
}

// SyncTime estimates how long the disk takes for one sync, from the last write and the running one.
func (l *Log) SyncTime() time.Duration { return max(l.lastLongestCall, l.LongestCall()) }

// Status describes the journal.
func (l *Log) Status() store.JournalStatus {
	status := store.JournalStatus{Mode: config.JournalFsync.String(), Bytes: l.size}
	if l.err != nil {
		status.Error = l.err.Error()
	}
	return status
}

// Stop begins no more disk work. The log does not call the listener again.
func (l *Log) Stop() {
	l.stopped.Store(true)
	l.worker.Stop()
	l.dropIncoming()
}

// Close waits for running disk work and closes the files. Call it once after Stop, without the mutex.
// Entries that were not synced may be lost, as in a crash.
func (l *Log) Close() {
	l.Env.AwaitLock(&l.ioMu)
	defer l.ioMu.Unlock()

	if s := l.snapshotting; s != nil && s.file != nil {
		s.file.Abandon()
	}
	for _, o := range l.outgoing {
		o.closeFile()
	}
	l.files.Close()
}
