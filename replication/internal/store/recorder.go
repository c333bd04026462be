package store

import (
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/journal"
)

// Recorder writes the active node's decisions to the journal. The entries wait in their shards. The
// first goroutine that wants to send a reply collects them into a batch, and writes it for all.
//
// Its methods may be called concurrently. The lock order is maintainMu, compactMu, writeMu, dirMu,
// a shard, mu.
type Recorder struct {
	// OnStalled is called when [Recorder.Stalled] turns true. It must not block.
	OnStalled func()

	env    *env.Env
	shards *shards.Set
	// log is the replication log. Its position ranks the journal among the copies of a cluster.
	log *oplog.Log

	// unopened reports whether the files still hold an earlier run. Replies wait until they do not.
	// syncs reports whether the mode is fsync. Both change under mu.
	unopened, syncs atomic.Bool
	// begun is the number of the last write that began to collect entries. finished numbers the last
	// write that succeeded, or found no journal to write to. They change under writeMu.
	begun, finished atomic.Uint64
	// overfull reports whether the next write has to wait for a compaction.
	overfull atomic.Bool
	// stale reports whether the disk has a journal that lacks decisions and cannot be voided. No reply
	// may leave then, because a crash would bring that journal back.
	stale atomic.Bool
	// maintenanceDue reports whether a goroutine waits for maintainMu.
	maintenanceDue atomic.Bool
	lastErr        atomic.Pointer[error]
	size           atomic.Int64
	// lastSync is how long the disk took for the last batch, in nanoseconds.
	lastSync atomic.Int64

	mu    sync.Mutex
	phase phase
	// run numbers the journals that this process has begun. Work for an earlier one is dropped.
	run   uint64
	mode  config.JournalMode
	batch []byte
	// recorded counts the collected entries, and written those that have left the batch.
	recorded, written uint64
	// epochStart is the number of entries before the current segment.
	epochStart uint64
	position   oplog.Position
	retryAt    lockcore.Instant

	writeMu watchedMutex
	// dir and files are nil if the node has no directory for a journal.
	dir   journal.Dir
	files *journal.Files
	// filesRun is the run for which the files are open, or 0.
	filesRun uint64
	// onDisk reports whether the directory may hold a valid journal.
	onDisk     bool
	compacting bool
	budget     journal.Budget
	bounds     bounds
	spare      []byte

	// dirMu keeps the commit of a snapshot from following the removal of its journal. Replies do not
	// wait for it.
	dirMu sync.Mutex
	// voidedRun is the last run whose journal was removed.
	voidedRun uint64

	compactMu, maintainMu sync.Mutex
}

// phase says whose locks the shards hold.
type phase uint8

const (
	// following shards are a copy. The journal may still hold this node's last decisions.
	following phase = iota
	// activating shards are about to decide for the first time since the start.
	activating
	deciding
	// closed means that the node has stopped, or that the quorum's log has the directory.
	closed
)

// Prepare announces the first decisions after the start. The journal of the previous process stays
// as it is until [Store.Activate].
func (r *Recorder) Prepare() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase = activating
}

// Begin starts a new journal for shards that are about to decide. It does not block. Replies wait
// until its first snapshot is written.
func (r *Recorder) Begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase = deciding
	r.beginRun()
	r.maintainSoon()
}

// beginRun drops the batch. The new run's snapshot will reflect it, and the entries that are still in
// the shards. The caller holds mu.
func (r *Recorder) beginRun() {
	r.shards.MarkUnwritten() // This comes first, so that no reply passes while nothing is recorded.
	r.endRun()
	r.mode, r.epochStart = r.configuredMode(), r.recorded
	r.unopened.Store(r.files != nil)
	r.syncs.Store(r.mode == config.JournalFsync)
	r.shards.KeepEntries(r.mode != config.JournalOff)
}

// endRun stops recording. The caller holds mu.
func (r *Recorder) endRun() {
	r.shards.KeepEntries(false)
	r.run++
	r.batch, r.written = newBatch(r.batch), r.recorded
	r.unopened.Store(false)
}

func (r *Recorder) configuredMode() config.JournalMode {
	if r.files == nil {
		return config.JournalOff
	}
	return r.env.Options().Journal
}

// Pause notes that the shards have stopped deciding and may be overwritten. It does not block. The
// journal stays valid, because no other node may have the locks yet.
func (r *Recorder) Pause() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notePosition()
	r.phase = following
	r.shards.KeepEntries(false)
}

// notePosition reads the end of the replication log. Call it before collecting, so that the journal gets
// all entries up to that position. The caller holds mu.
func (r *Recorder) notePosition() {
	if r.phase == activating || r.phase == deciding {
		r.position.Generation, r.position.Index = r.log.End()
	}
}

// check reports whether err is nil. Otherwise it voids the journal, which would bring released locks
// back, and lets the node serve without one. The caller holds writeMu.
func (r *Recorder) check(err error) bool {
	if err == nil {
		return true
	}
	// With fsync, the node may go on only if the disk shows the next start that decisions are missing.
	r.onDisk = r.onDisk || r.env.Options().Durable()
	_ = r.void(r.files.Abandon) // The first error is the cause.
	r.noteFailure(err)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endRun()
	return false
}

func (r *Recorder) noteFailure(err error) {
	r.lastErr.Store(&err)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.retryAt = r.env.Now(); r.stale.Load() {
		r.env.RepeatLog().Error("cannot write or remove the journal: this node grants no locks", zap.String("event", "journal-stuck"), zap.Error(err))
		r.OnStalled()
		return
	}
	r.retryAt = r.retryAt.Add(RetryInterval)
	r.env.RepeatLog().Error("cannot write the journal: a crash would lose this node's locks", zap.String("event", "journal-failed"), zap.Error(err))
}

// void ends the journal on the disk with Discard or Abandon. It returns an error if the journal may
// still be valid. The caller holds writeMu.
func (r *Recorder) void(end func() error) error {
	r.dirMu.Lock()
	defer r.dirMu.Unlock()
	r.voidedRun = r.filesRun
	r.forgetFiles()
	err := end()
	if !r.onDisk {
		err = nil
	}
	r.onDisk = err != nil
	r.stale.Store(r.onDisk)
	return err
}

func (r *Recorder) forgetFiles() {
	r.filesRun = 0
	r.overfull.Store(false)
	r.size.Store(0)
}

// discard removes the journal, and then ends the run. The caller holds writeMu.
func (r *Recorder) discard(run uint64) {
	if err := r.void(r.files.Discard); err != nil {
		r.noteFailure(err)
	} else {
		r.lastErr.Store(nil)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.run == run {
		r.endRun()
	}
}

// Discard removes the journal of a node that does not decide, because another copy has replaced it.
func (r *Recorder) Discard() {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	r.mu.Lock()
	run, follows := r.run, r.phase == following
	r.mu.Unlock()
	if follows && r.files != nil {
		r.discard(run)
	}
}

// keep puts the journal on the disk, and reports whether it has all decisions.
func (r *Recorder) keep() bool {
	r.Commit()
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	// The second record says that the first ones are on the disk.
	return r.isOpen() && r.check(r.files.Sync()) && r.check(r.files.Append(r.boundsRecord(0))) && r.check(r.files.Sync())
}

// Close writes the last decisions and closes the files. Call it after Pause. The recorder leaves the
// directory alone then, until Prepare or Begin.
func (r *Recorder) Close() {
	r.Commit()
	r.compactMu.Lock()
	defer r.compactMu.Unlock()
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	r.mu.Lock()
	r.endRun()
	r.phase = closed
	r.mu.Unlock()
	r.stale.Store(false)
	if r.forgetFiles(); r.files != nil {
		r.files.Close()
		r.onDisk = true
	}
}
