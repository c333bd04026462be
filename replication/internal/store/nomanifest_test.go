package store_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memstorage"
)

// fillDiskBeforeTheStart fills the disk of the journal and the storage. The reserve has taken the last few blocks, so
// the node has room for some locks.
func (h *journalHost) fillDiskBeforeTheStart() {
	if h.disk.Files()["reserve"] == nil {
		h.disk.Put("reserve", make([]byte, 24<<10))
	}
	h.disk.Fill(true)
	h.Storage.BreakAt("store", memstorage.Any, memstorage.Fails)
}

// Without a manifest, the next start would take the node for a new one.
func TestFirstStartGrantsNothingUntilItsManifestIsOnTheDisk(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn)
		h.fillDiskBeforeTheStart()
		h.start()
		time.Sleep(time.Minute)
		h.expectNoGrant()
		if got := h.Node.Status().Journal; !got.Stalled || !strings.Contains(got.Error, "manifest") {
			t.Errorf("got the status %+v, want a stall that names the manifest", got)
		}

		h.freeDisk()
		time.Sleep(2 * time.Second)
		h.Connect().Acquire("60", "last")
		h.image().expect(t, "last")
	})
}

func TestFirstStartWithJournalOffGrantsOnAFullDisk(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOff)
		h.fillDiskBeforeTheStart()
		h.start()
		time.Sleep(5 * time.Second)
		h.Connect().Acquire("60", "last")
	})
}

// Only the manifest knew that the journal had failed.
func TestKilledNodeWithoutItsManifestWaitsForMaxLeaseAndNamesTheFile(t *testing.T) {
	t.Parallel()
	for _, mode := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync} {
		hosttest.BubbleRun(t, mode.String(), func(t *testing.T) {
			h := newJournalHost(t, mode).start()
			h.Connect().Acquire("600", "held")
			h.fillDisk()
			h.Connect().Acquire("60", "last")

			next := h.image().host(t)
			remove(next.disk, "manifest")
			next.start().expectNoGrant()
			doubt := next.Node.Status().Doubt
			if doubt == nil || doubt.Wait != next.Options.MaxLease || !strings.Contains(doubt.Cause, "manifest is missing") {
				t.Errorf("got the doubt %+v, want a wait of max_lease for the missing manifest", doubt)
			}
			if _, isHeld := locksOf(next.Node)["held"]; !isHeld {
				t.Error("the journal's lock is lost")
			}
		})
	}
}

func TestStateFileOfAPlannedStopMakesUpForAMissingManifest(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.grantAndRelease()
		h.MustStop()
		remove(h.disk, "manifest")
		h.image().expect(t, "held")
	})
}

func TestKilledNodeOfAReleaseWithoutAManifestServesAtOnce(t *testing.T) {
	t.Parallel()
	images := recordedImages(t, "journal")
	for release, commit := range map[string]string{"0.2": "c93b360", "0.3": "e39e70a7"} {
		hosttest.BubbleRun(t, release, func(t *testing.T) {
			h := images[commit+"/journal"].host(t).start()
			if held, _ := h.Count(); held == 0 || h.Node.Status().Doubt.Waits() {
				t.Errorf("got %d locks and the doubt %+v, want locks and no wait", held, h.Node.Status().Doubt)
			}
		})
	}
}

// The storage cannot take the bound that would outdate the state file, so only the manifest knows that the node went on.
func TestStateFileFromBeforeAStartOnAFullDiskDoesNotMakeUpForAMissingManifest(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"no manifest", "no directory"} {
		hosttest.BubbleRun(t, fault, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn).start()
			h.tryToAcquire("long")
			h.MustStop()
			h.fillDiskBeforeTheStart()
			h.start().Connect().Acquire("20", "new")

			next := h.image().host(t)
			faults[fault](next)
			if guarded := next.start().guardedKeys(); !slices.Contains(guarded, "new") {
				t.Errorf("the next start guards only %q, so it would grant a held key", guarded)
			}
		})
	}
}
