package quorum

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/store"
)

// evaluateDisk logs a disk that hangs, and ends the doubt after damage once the quorum has filled the
// gap. A node whose doubt waits takes part in no founding, so a formed log comes from the others.
func (e *Engine) evaluateDisk() {
	if e.Failing() && e.Log.Err() == nil {
		e.Env.RepeatLog().Error("the disk does not answer: this node grants no locks", zap.String("event", "disk-stalled"), zap.String("directory", e.Dir.Path("")))
	}
	if e.InDoubt = e.Store.Doubts.Current().Waits(); e.InDoubt && e.Log.Formed() && e.Log.Writable() {
		e.Store.Doubts.Adopt(nil)
		e.InDoubt = false
	}
}

func (e *Engine) journalStatus() store.JournalStatus {
	status := e.Log.Status()
	if status.Stalled = e.Failing(); status.Stalled && status.Error == "" {
		status.Error = store.HangText(e.Dir.Path(""))
	}
	return status
}
