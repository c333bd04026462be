package store_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/poll"
)

func TestLeaseOfOverAMinuteIsSyncedAndOneOfAMinuteIsNot(t *testing.T) {
	t.Parallel()
	for lease, want := range map[string][]string{"60": nil, "61": {"k"}, "120": {"k"}} {
		hosttest.BubbleRun(t, lease, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn).start()
			synctest.Wait()
			h.Connect().Acquire(lease, "k")
			expectKeys(t, h.afterPowerLoss().Node, want...)
		})
	}
}

// growSegment decides about short leases until the first segment has grown several times.
func (h *journalHost) growSegment() {
	c := h.Connect()
	key := strings.Repeat("k", 200)
	for range 100 {
		c.Call("R " + c.Acquire("30", key) + " " + key)
	}
}

func TestShortLeasesCauseNoSyncWhileASegmentGrowsAfterALongLease(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		c := h.Connect()
		c.Call("R " + c.Acquire("600", "long") + " long")
		synctest.Wait()

		before, size := h.disk.Syncs(), h.diskBytes()
		h.growSegment()
		if got := h.disk.Syncs() - before; got != 0 || h.diskBytes() == size {
			t.Errorf("got %d syncs and a growth of %d bytes, want a growth without syncs", got, h.diskBytes()-size)
		}
	})
}

func TestInvalidSectorAfterAPowerLossIsDamageOnlyWhereALongLeaseCanBe(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		longFollows, reboots bool
		wait                 time.Duration
	}{
		"only short leases are in the new space": {false, true, time.Minute},
		"a long lease is in the new space":       {true, true, time.Hour},
		"the machine has stayed up":              {false, false, time.Hour},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn).start()
			h.Connect().Acquire("3600", "early")
			firstSize := len(h.disk.Files()["segment-0"])
			h.growSegment()
			if c.longFollows {
				h.Connect().Acquire("3600", "late")
			}

			file := h.disk.Files()["segment-0"]
			zeroed := append(append(file[:firstSize:firstSize], make([]byte, journal.SectorSize)...), file[firstSize+journal.SectorSize:]...)
			for _, content := range [][]byte{file[:firstSize], zeroed} {
				next := h.image().host(t)
				next.disk.Put("segment-0", content)
				if c.reboots {
					next.reboots++
				}
				next.start().expectWait(c.wait)
				if _, kept := locksOf(next.Node)["early"]; !kept || next.Warned("journal-damaged") != (c.wait == time.Hour) {
					t.Errorf("got the locks %v and the warnings %q", locksOf(next.Node), next.Warnings())
				}
			}
		})
	}
}

func TestOtherRequestsAreAnsweredWhileTheFirstLongLeaseWaitsForTheManifest(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalOn)
	h.Options.FailureTimeout = time.Hour
	h.start().Connect().Acquire("30", "first")

	var blocked atomic.Bool
	resumed := make(chan struct{})
	h.disk.Before(func(op, name string) {
		if op == "sync" && strings.HasPrefix(name, "manifest") {
			blocked.Store(true)
			<-resumed
		}
	})
	long, short := h.ConnectAsync(), h.ConnectAs("")
	long.Write("A 600 try long\n")
	poll.Until(t, "the sync begins", blocked.Load)
	for i := range 3 {
		h.Node.Parts().Store.Journal.Housekeep()
		short.Call(fmt.Sprint("A#", i+1, " 30 try short"))
		short.Call(fmt.Sprint("C ", i+1, " short"))
	}
	if reply, answered := long.Next(); answered {
		t.Errorf("got %q before the manifest had the lease", reply)
	}

	close(resumed)
	poll.Until(t, "the long lease is granted", func() bool {
		_, answered := long.Next()
		return answered
	})
}

// A reply that waits for the sync of the old files leaves once they are closed, even if the new journal never begins.
func TestChangeOfTheModeSyncsTheOldFilesBeforeItWritesNewOnes(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.Connect().Acquire("30", "k")
		synctest.Wait()
		atSnapshot := make(chan image, 1)
		h.disk.Before(func(op, name string) {
			if op == "open" && name == "snapshot.new" {
				atSnapshot <- h.image()
			}
		})

		h.setMode(replication.JournalFsync)
		expectKeys(t, (<-atSnapshot).withoutPower().host(t).start().Node, "k")
	})
}
