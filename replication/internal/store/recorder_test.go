package store

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/watchdog"
)

// journalingStore returns a store whose background work ends with the test.
func journalingStore(t *testing.T, dir journal.Dir) (s *Store, goroutines *atomic.Int32) {
	watchdog.Watch(t)
	s, goroutines = newStore(nil), new(atomic.Int32)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	s.env.Go = func(f func()) {
		goroutines.Add(1)
		running.Go(f)
	}
	s.Journal.log = new(oplog.Log)
	_, err := s.Open(t.Context(), dir, journal.Budget{})
	must(t, err)
	s.Start()
	return s, goroutines
}

// activate begins a journal, and leaves no work in the background.
func activate(s *Store, generation uint64) {
	s.Activate(context.Background(), generation)
	s.Journal.maintenanceDue.Store(true)
	s.Journal.Begin()
	s.Settle(context.Background())
}

// Without its log, the previous snapshot would bring released locks back.
func TestInterruptedStartLeavesPreviousJournalIntact(t *testing.T) {
	t.Parallel()
	for _, interruptAt := range []string{"open", "sync"} {
		dir := new(memdisk.Dir)
		writeJournal(t, dir, sampleJournal(t))
		s, _ := journalingStore(t, dir)
		dir.Before(func(op, name string) {
			if op == interruptAt && name == "snapshot.new" {
				s.Journal.Pause()
			}
		})
		activate(s, 946684803)
		c, err := journal.Read(dir)
		if err != nil || c.Damage != nil {
			t.Fatalf("got %v with damage %v", err, c.Damage)
		}
		expectSample(t, c)
	}
}

func TestHangingDiskCollectsNoGoroutines(t *testing.T) {
	t.Parallel()
	dir, repaired := new(memdisk.Dir), make(chan struct{})
	defer close(repaired)
	s, goroutines := journalingStore(t, dir)
	var hangs atomic.Bool
	dir.Before(func(string, string) {
		hangs.Store(true)
		<-repaired
	})
	s.Journal.Begin()
	poll.Until(t, "the disk hangs", hangs.Load)
	for range 1000 {
		s.Journal.Housekeep()
		runtime.Gosched()
	}
	if got := goroutines.Load(); got > 2 {
		t.Errorf("got %d goroutines, want one at work and one that waits", got)
	}
}

// A standby that has followed the new generation would otherwise void the journal's locks.
func TestNewGenerationRecordsThePositionOfIdleNode(t *testing.T) {
	t.Parallel()
	dir := new(memdisk.Dir)
	s, _ := journalingStore(t, dir)
	s.Journal.log.Reset(5, 0)
	activate(s, 5)
	s.Journal.log.Reset(6, 0)
	s.Settle(t.Context())
	c, err := journal.Read(dir)
	got, replayErr := replay(newStore(nil).shards, &c)
	must(t, errors.Join(err, replayErr))
	if got.state.Generation != 6 {
		t.Errorf("got generation %d, want 6", got.state.Generation)
	}
}

// The snapshot may have another node's locks, or lack the decisions of a later term.
func TestSnapshotOfDiscardedJournalIsNeverCommitted(t *testing.T) {
	t.Parallel()
	for _, discardAt := range []string{"sync", "rename"} {
		dir := new(memdisk.Dir)
		s, _ := journalingStore(t, dir)
		var discarding sync.WaitGroup
		dir.Before(func(op, name string) {
			if op == discardAt && name == "snapshot.new" {
				s.Journal.Pause()
				s.Journal.Retire()
				discarding.Go(s.Journal.discardRetired)
				runtime.Gosched()
			}
		})
		activate(s, 5)
		discarding.Wait()
		files := dir.Files()
		delete(files, manifestName)
		delete(files, "reserve")
		if len(files) > 0 || s.Journal.Status() != (JournalStatus{Mode: "on"}) {
			t.Errorf("%s: got %d files and the status %+v, want no journal", discardAt, len(files), s.Journal.Status())
		}
	}
}
