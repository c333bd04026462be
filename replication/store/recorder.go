package store

import (
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/env"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/shards"
)

// Recorder writes the active node's decisions to the journal. Shards add entries to a batch in
// memory, and the first goroutine that wants to send a reply writes the batch for all.
//
// Its methods may be called concurrently. The lock order is maintainMu, compactMu, writeMu, dirMu,
// a shard, mu.
type Recorder struct {
	env    *env.Env
	shards *shards.Set
	// log is the replication log. Its position ranks the journal among the copies of a cluster.
	log *oplog.Log
	// onStale is called if a journal that lacks decisions cannot be removed.
	onStale func()

	// recording reports whether decisions are added to the batch.
	recording atomic.Bool
	// overfull reports whether the next write has to wait for a compaction.
	overfull atomic.Bool
	// maintenanceDue reports whether a goroutine waits for maintainMu.
	maintenanceDue atomic.Bool
	lastErr        atomic.Pointer[error]
	size           atomic.Int64

	mu    sync.Mutex
	phase phase
	// run numbers the journals that this process has begun. Work for an earlier one is dropped.
	run   uint64
	batch []byte
	// recorded counts the entries, and written those that need no write any more.
	recorded, written uint64
	// epochStart is the number of entries before the current segment.
	epochStart uint64
	// unopened reports whether the files still hold an earlier run.
	unopened bool
	position oplog.Position
	retryAt  lockcore.Instant

	writeMu sync.Mutex
	// files is nil if the node has no directory for a journal.
	files *journal.Files
	// filesRun is the run for which the files are open, or 0.
	filesRun    uint64
	hasSnapshot bool
	// inherited reports whether the files still hold the previous process's journal, which any
	// record would overwrite.
	inherited  bool
	compacting bool
	budget     journal.Budget
	bounds     bounds
	spare      []byte

	// dirMu keeps the commit of a snapshot from following the removal of its journal. Replies do not
	// wait for it.
	dirMu sync.Mutex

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

// Record adds the effects to the batch. The caller holds the shard's mutex.
func (r *Recorder) Record(effects []lockcore.Effect) {
	if !r.recording.Load() {
		return
	}
	r.mu.Lock()
	if r.recording.Load() { // A failed write may have ended the run meanwhile.
		var added int
		r.batch, added = oplog.AppendEffects(r.batch, effects)
		r.recorded += uint64(added)
	}
	r.mu.Unlock()
}

// Prepare announces the first decisions after the start. The journal of the previous process stays
// as it is until [Store.Activate].
func (r *Recorder) Prepare() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase = activating
}

// Begin starts a new journal for shards that are about to decide. It does not block. The journal
// counts once its first snapshot is written, in the background.
func (r *Recorder) Begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase = deciding
	r.beginRun()
	r.maintainSoon()
}

// beginRun drops the batch, which the new run's snapshot will include. The caller holds mu.
func (r *Recorder) beginRun() {
	r.run++
	r.batch, r.written, r.unopened = newBatch(r.batch), r.recorded, r.enabled()
	r.epochStart = r.recorded
	r.recording.Store(r.enabled())
}

func (r *Recorder) enabled() bool {
	return r.files != nil && r.env.Options().Journal != config.JournalOff
}

// Pause notes that the shards have stopped deciding and may be overwritten. It does not block. The
// journal stays valid, because no other node may have the locks yet.
func (r *Recorder) Pause() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notePosition()
	r.phase = following
	r.recording.Store(false)
}

// notePosition never overstates the batch, because a decision reaches the replication log only
// after Record. The caller holds mu.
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
	r.lastErr.Store(&err)
	r.env.RepeatLog().Error("cannot write the journal: a crash would lose this node's locks", zap.String("event", "journal-failed"), zap.Error(err))
	r.mu.Lock()
	r.retryAt = r.env.Now().Add(RetryInterval)
	r.endRun()
	r.mu.Unlock()
	r.discardFiles()
	return false
}

// endRun stops recording. The caller holds mu.
func (r *Recorder) endRun() {
	r.recording.Store(false)
	r.run++
	r.batch, r.written, r.unopened = newBatch(r.batch), r.recorded, false
}

// discardFiles voids the journal on the disk. The caller holds writeMu.
func (r *Recorder) discardFiles() {
	r.forgetFiles()
	if r.files != nil && r.removeFiles() != nil {
		r.onStale()
	}
}

func (r *Recorder) forgetFiles() {
	r.filesRun = 0
	r.overfull.Store(false)
	r.size.Store(0)
}

func (r *Recorder) removeFiles() error {
	r.dirMu.Lock()
	defer r.dirMu.Unlock()
	return r.files.Discard()
}

// discardIf voids the journal if the condition holds. The condition runs under mu.
func (r *Recorder) discardIf(condition func() bool) {
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	r.mu.Lock()
	discard := condition()
	if discard {
		r.endRun()
	}
	r.mu.Unlock()
	if discard {
		r.lastErr.Store(nil)
		r.discardFiles()
	}
}

// Discard voids the journal of a node that does not decide, because another copy has replaced it.
func (r *Recorder) Discard() { r.discardIf(func() bool { return r.phase == following }) }

// keep puts the journal on the disk, and reports whether it has all decisions.
func (r *Recorder) keep() bool {
	r.Commit()
	r.writeMu.Lock()
	defer r.writeMu.Unlock()
	return r.open() && r.hasSnapshot && r.check(r.files.Sync())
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
	if r.forgetFiles(); r.files != nil {
		r.files.Close()
	}
}

// JournalStatus describes a node's journal.
type JournalStatus struct {
	// Mode is "on", "fsync" or "off".
	Mode string
	// Bytes is the size of its files. A standby has none, except with quorum replication.
	Bytes int64
	// Error is set while the journal cannot be written.
	Error string
}

// Status returns the state of the journal. It does not wait for the disk.
func (r *Recorder) Status() JournalStatus {
	status := JournalStatus{Mode: config.JournalOff.String(), Bytes: r.size.Load()}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.enabled() {
		status.Mode = r.env.Options().Journal.String()
	}
	if err := r.lastErr.Load(); err != nil {
		status.Error = (*err).Error()
	}
	return status
}
