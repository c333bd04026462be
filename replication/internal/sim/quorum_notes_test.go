package sim

import (
	"slices"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

func TestSnapshotBringsTheNotesToAFollower(t *testing.T) {
	t.Parallel()
	w := settledQuorum(1, 3)
	job := w.newPoolJob()
	job.acquire = "A#1+note=demo 600 0 jobs/staging\n"
	job.cancel = "P\n" // The lock stays held.
	job.dial()
	w.runFor(10 * w.plan.options.FailureTimeout) // The other clients cause compactions.

	follower := w.hosts[2]
	follower.crash(false)
	follower.disk.wipe()
	follower.boot()
	w.settle("after the lost disk")

	var notes []string
	follower.proc.node.Walk(func(h *lockcore.Held) {
		if string(h.Key) == "jobs/staging" {
			notes = append(notes, h.Owner.Note)
		}
	}, func(*lockcore.Waiting) {})
	if w.failure != nil || !slices.Equal(notes, []string{"demo"}) {
		t.Errorf("the follower has the notes %q, want one lock with its note (%v)", notes, w.failure)
	}
}
