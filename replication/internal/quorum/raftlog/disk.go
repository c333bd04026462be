package raftlog

import (
	"errors"
	"sync"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
)

const (
	// retryInterval is the pause after a failed access to the journal.
	retryInterval = time.Second
	// quickWrite is the time up to which a write and its sync cost about as much as waking a goroutine.
	quickWrite = 50 * time.Microsecond
	// maxIdleRecord is the largest buffer that is kept for the next write.
	maxIdleRecord = 1 << 20
)

// disk is the state of the journal. One write is under way at a time, and takes everything that has
// collected as one record. So a power loss can tear only the last one.
type disk struct {
	// files belongs to the write under way, if there is one.
	files *journal.Files
	// ioMu is read-locked during background work, so that Close can wait for it.
	ioMu   sync.RWMutex
	closed bool

	// pending has the entries for the next write, and responses wait for it.
	pending, spare entriesRecord
	mustSync       bool
	responses      []*pb.Message
	// inFlight has the responses that wait for the write or the rewrite under way.
	inFlight []*pb.Message
	writing  bool
	// writingSince is the start of the write under way.
	writingSince lockcore.Instant

	// quick reports whether the last write took at most quickWrite. The next one then waits in
	// inlineWrite for the goroutine that caused it.
	quick       bool
	inlineWrite func()

	// needsRewrite reports whether appending to the journal would not give the log in memory.
	needsRewrite bool
	snapshotting *snapshotJob
	// snapshotState is the state in the snapshot on the disk.
	snapshotState State
	// entryBytes estimates the memory of the entries since the last snapshot began.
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

// Flush starts the next write, unless one is under way. Call it after any other method, and whenever
// the log has progressed.
func (l *Log) Flush() {
	switch s := l.snapshotting; {
	case l.writing, l.closed, l.halted:
	case s != nil && (!s.shardsBegun || s.shardsDone && (l.needsRewrite || s.tableVersion != l.tableVersion)):
		l.abandonSnapshot()
	case s != nil && s.shardsDone && l.state.Decisions >= s.decided:
		l.commitSnapshot()
	case l.needsRewrite:
		if s == nil && l.mode == following && l.retryAt <= l.Env.Now() {
			l.beginRewrite()
		}
	case s != nil && (s.rewrites || !s.shardsDone && l.files.Appended() > l.Budget.SegmentLimit(l.Shards.Items())):
	default:
		compacts := s == nil && l.mode != unloaded && l.compactionDue()
		if l.mustSync || compacts {
			l.writePending(compacts)
		} else {
			l.respond(&l.responses)
		}
	}
}

// writePending writes and syncs the pending entries with the hard state.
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
		if l.quick = took <= quickWrite && !l.Env.Simulated; cap(record) <= maxIdleRecord {
			l.spare = record
		}
		l.respond(&l.inFlight)
		if compacts {
			l.addShards(job)
		}
	})
	if l.quick && !compacts {
		l.inlineWrite = run
	} else {
		l.Env.GoToDisk(run)
	}
}

// Unlock releases the mutex, and then does the write that is too quick for a goroutine of its own.
// Use it after Flush.
func (l *Log) Unlock() {
	run := l.takeInlineWrite()
	if l.Mutex.Unlock(); run != nil {
		run()
	}
}

func (l *Log) takeInlineWrite() (run func()) {
	run, l.inlineWrite = l.inlineWrite, nil
	return run
}

func (l *Log) respond(responses *[]*pb.Message) {
	if taken := *responses; len(taken) > 0 {
		*responses = nil
		l.Listener.Stored(taken)
	}
}

// startWrite runs work with the files in the background. It calls done under the mutex if that succeeds.
func (l *Log) startWrite(work func() error, done func()) { l.Env.GoToDisk(l.newWrite(work, done)) }

func (l *Log) newWrite(work func() error, done func()) (run func()) {
	l.writing, l.writingSince = true, l.Env.Now()
	return l.newWork(work, func(err error) {
		l.writing, l.size = false, l.files.Size()+l.Budget.SnapshotBytes()
		if err != nil {
			l.fail(err)
		} else {
			done()
		}
	})
}

func (l *Log) inBackground(work func() error, done func(error)) {
	l.Env.GoToDisk(l.newWork(work, done))
}

// newWork returns a function that runs work without the mutex, and done with it.
func (l *Log) newWork(work func() error, done func(error)) (run func()) {
	return func() {
		l.ioMu.RLock()
		var err error
		if !l.closed {
			err = work()
		}
		l.ioMu.RUnlock()
		l.Mutex.Lock()
		defer l.Mutex.Unlock()
		if l.closed {
			return
		}
		done(err)
		l.Listener.Progressed()
		if next := l.takeInlineWrite(); next != nil {
			l.Env.GoToDisk(next) // The caller has other work, and a busy log would never let it return.
		}
	}
}

// fail holds all responses back until a rewrite has succeeded. After a failed sync, the content of
// the file is unknown.
func (l *Log) fail(err error) {
	l.err, l.needsRewrite, l.retryAt = err, true, l.Env.Now().Add(retryInterval)
	l.Env.RepeatLog().Error("cannot use the journal: this node does not count for the majority", zap.String("event", "quorum-journal-failed"), zap.Error(err))
}

func (l *Log) halt(err error) {
	l.halted = true
	l.fail(errors.Join(err, errors.New("restart this node")))
}

// Tick retries failed work. Call it regularly.
func (l *Log) Tick() {
	l.checkWallClock()
	if l.retryAt <= l.Env.Now() {
		l.reload()
	}
}

// Err returns why the journal cannot be used, or nil.
func (l *Log) Err() error { return l.err }

// Writable reports whether new entries go to the journal without waiting for a rewrite.
func (l *Log) Writable() bool {
	return !l.needsRewrite && (l.snapshotting == nil || !l.snapshotting.rewrites)
}

// WritingFor returns how long the write under way has taken, or 0.
func (l *Log) WritingFor() time.Duration {
	if !l.writing {
		return 0
	}
	return l.Env.Now().Since(l.writingSince)
}

// Status describes the journal.
func (l *Log) Status() store.JournalStatus {
	status := store.JournalStatus{Mode: config.JournalFsync.String(), Bytes: l.size}
	if l.err != nil {
		status.Error = l.err.Error()
	}
	return status
}

// Close waits for the disk and closes the files. Entries that were not synced may be lost, as in a
// crash. The listener is not called again.
func (l *Log) Close() {
	l.ioMu.Lock()
	defer l.ioMu.Unlock()
	l.closed = true
	if s := l.snapshotting; s != nil && s.file != nil {
		s.file.Abandon()
	}
	for _, o := range l.outgoing {
		o.closeFile()
	}
	l.dropIncoming()
	l.files.Close()
}
