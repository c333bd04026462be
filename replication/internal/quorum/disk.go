package quorum

import (
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/store"
)

// evaluateDisk logs a hanging disk, and records a newly formed cluster. It also ends this node's
// doubt about lost locks once the node has stored a formed log. That log must have come from the other
// nodes, because a node that waits in doubt takes part in no founding. The log of an ended quorum
// does not count, because the lost locks may be later.
func (e *Engine) evaluateDisk() {
	e.evaluateFiles()
	if e.diskFailing() && e.raftLog.Err() == nil {
		e.Env.RepeatLog().Error("the disk does not answer: this node grants no locks", zap.String("event", "disk-stalled"), zap.String("directory", e.Dir.Path("")))
	}
	if id := e.raftLog.Identity().Cluster; e.raftLog.Formed() && id != e.joined {
		e.joined = id
		e.Store.JoinQuorum(id)
	}
	doubt := e.Store.Doubts.Current()
	e.hadDoubt = e.hadDoubt || doubt != nil
	e.waitsInDoubt = doubt.Waits()
	if e.waitsInDoubt && e.raftLog.Formed() && e.raftLog.Writable() && !e.ended() {
		e.waitsInDoubt = false
		e.Store.Doubts.Apply((*copies.Standing).StoreQuorumLog)
	}
}

// evaluateFiles writes the log again from memory if its files have been moved or deleted. A leader first stops
// deciding and commits its last round. Otherwise it would have to reload its tables from those files. If other data
// has replaced them, the journal fails as on a read-only disk.
func (e *Engine) evaluateFiles() {
	if e.Store.Journal.HasForeignData() && e.raftLog.Err() == nil {
		e.raftLog.Fail(store.ErrForeignData)
	}

	returns := e.Store.Returns()
	isQuiet := e.lead == nil || (e.State.Mode() == service.Frozen && e.drained())
	if returns != e.returns && isQuiet {
		e.returns, e.rewrites = returns, true
		e.raftLog.Rewrite()
	}

	if e.raftLog.Writable() {
		e.rewrites = false
		if !e.isBarred() {
			e.Store.LiftBar(e.returns)
		}
	}
}

// isRewriting reports whether the log's files have been moved or deleted, and are not written again yet.
func (e *Engine) isRewriting() bool { return e.rewrites || e.Store.Returns() != e.returns }

func (e *Engine) journalStatus() store.JournalStatus {
	status := e.raftLog.Status()
	status.Stalled = e.diskFailing()
	if status.Stalled && status.Error == "" {
		status.Error = store.HangText(e.Dir.Path(""))
	}
	return e.Store.Journal.WithForeignData(status)
}

// diskFailing reports whether the journal has returned an error, or a call to the disk exceeds the failure
// timeout.
func (e *Engine) diskFailing() bool {
	return e.raftLog.Err() != nil || e.raftLog.LongestCall() > e.timeout()
}

// syncTime estimates how long a voter takes for one sync. Nodes often share their storage, so this node's own
// disk is a good guess. A leader's rounds also show it slow followers and links. The limit is the failure
// timeout, because a slower disk counts as failed.
func (e *Engine) syncTime() time.Duration {
	took := e.raftLog.SyncTime()
	if e.lead != nil {
		took = max(took, e.lead.roundTime)
	}
	return min(took, e.timeout())
}
