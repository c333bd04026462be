package session

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// countingJournal needs one write for each decision. It calls beforeRecord before it gets one.
type countingJournal struct {
	recorded, written uint64
	beforeRecord      func()
}

func (j *countingJournal) Record([]lockcore.Effect, oplog.Encoded, bool) (index uint64, added bool) {
	j.beforeRecord()
	j.recorded++
	return 0, false
}

func (j *countingJournal) NextWrite() uint64         { return j.recorded }
func (j *countingJournal) Written(write uint64) bool { return j.written >= write }
func (j *countingJournal) CommitWaits() bool         { return false }
func (j *countingJournal) CommitTime() time.Duration { return 0 }

func (j *countingJournal) SyncFor(*lockcore.Effect) uint64 { return 0 }
func (j *countingJournal) Synced(uint64) bool              { return true }
func (j *countingJournal) SyncUpTo(uint64) bool            { return true }

func (j *countingJournal) CommitUpTo(write uint64) bool {
	j.written = max(j.written, write)
	return true
}

// Another connection that has granted a key to this one calls EndBatch, which it may do at any moment.
func TestPongWaitsUntilTheJournalHasThePlace(t *testing.T) {
	t.Parallel()
	h, j := newHarness(t), new(countingJournal)
	h.outboxes.Journal = j
	h.Shards.SetRecorder(j)
	socket, conn := h.open()
	j.beforeRecord = conn.out.EndBatch
	for _, requests := range []string{"A#1 30 0 k\n", "A#2 30 0 k\nP\n"} {
		socket.Input, socket.Output = []byte(requests), nil
		conn.Step()
	}
	if string(socket.Output) != "P\n" || j.written != 2 {
		t.Errorf("got %q after %d writes of the journal, want a pong after 2", socket.Output, j.written)
	}
}
