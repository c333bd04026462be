package quorum

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/store"
)

// evaluateDisk logs a disk that hangs, and ends the doubt after damage once the quorum has filled the
// gap. A node whose doubt waits takes part in no founding, so a formed log comes from the others.
func (e *Engine) evaluateDisk() {
	if e.Failing() && e.Log.Err() == nil {
		e.Env.RepeatLog().Error("the disk does not answer: this node grants no locks", zap.String("event", "disk-stalled"), zap.String("directory", e.Dir.Path("")))
	}
	if id := e.Log.Identity().Cluster; e.Log.Formed() && id != e.joined {
		e.joined = id
		e.Env.Go(func() { e.OnJoin(id) })
	}
	doubt := e.Store.Doubts.Current()
	e.hadDoubt = e.hadDoubt || doubt != nil
	if e.InDoubt = doubt.Waits(); e.InDoubt && e.Log.Formed() && e.Log.Writable() {
		e.Store.Doubts.Adopt(nil)
		e.InDoubt = false
	}
}

// doubtEmptyFounding is called by the founder, which has the best copy of all nodes.
func (e *Engine) doubtEmptyFounding() {
	if s := e.Log.State(); s.Generation != 0 && s.Origin.Generation == 0 && s.Members == nil && !e.hadDoubt {
		e.Store.Doubts.Raise("the nodes have served before, but none had any locks to found the quorum with", false)
	}
}

func (e *Engine) journalStatus() store.JournalStatus {
	status := e.Log.Status()
	if status.Stalled = e.Failing(); status.Stalled && status.Error == "" {
		status.Error = store.HangText(e.Dir.Path(""))
	}
	return status
}
