package raftlog

import (
	"time"

	"github.com/caddylock/caddylock/replication/internal/env"
)

const (
	// A write and its sync are quick if they cost no more than waking a goroutine, which is quickWrite,
	// and copying their bytes, which is quickByte for each.
	quickWrite = 50 * time.Microsecond
	quickByte  = 2 * time.Nanosecond
	// A quick disk has slower writes too, when the file grows or the thread is interrupted. So it remains
	// quick until slowWrites in a row were not, or one took longer than stalledWrite.
	slowWrites   = 3
	stalledWrite = time.Millisecond
)

// writer is the part of a Log that times the writes, and has the goroutine for them.
type writer struct {
	// credit is the number of slow writes after which the disk is no longer quick.
	credit int
	// lastWrite is how long the last write and its sync took.
	lastWrite time.Duration
	// worker runs the writes that no event loop takes. A new goroutine for each would first have to grow
	// its stack for Raft.
	worker env.DiskWorker
}

// Quick reports whether writing to the disk costs no more than waking a goroutine for that.
func (w *writer) Quick() bool { return w.credit > 0 }

func (w *writer) noteWrite(bytes int, took time.Duration) {
	w.lastWrite = took
	switch {
	case took <= quickWrite+time.Duration(bytes)*quickByte:
		w.credit = slowWrites
	case took <= stalledWrite:
		w.credit = max(w.credit-1, 0)
	default:
		w.credit = 0
	}
}
