package store_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/memstorage"
)

const (
	fortnight      = 14 * 24 * time.Hour
	fortnightLease = "1209600"
)

func startFortnightHost(t *testing.T, mode replication.JournalMode) *journalHost {
	h := newJournalHost(t, mode)
	h.Options.MaxLease = fortnight
	return h.start()
}

// afterKill returns a started host with these files and the options of h.
func (h *journalHost) afterKill(files image) *journalHost {
	next := files.host(h.TB)
	next.Options = h.Options
	return next.start()
}

func (h *journalHost) expectWait(want time.Duration) {
	h.TB.Helper()
	if doubt := h.Node.Status().Doubt; doubt == nil || doubt.Wait != want {
		h.TB.Errorf("got the doubt %+v, want a wait of %s", doubt, want)
	}
}

func TestKillOnAFullDiskCostsAWaitOnlyForTheLeasesThatTheJournalLacks(t *testing.T) {
	t.Parallel()
	nothing := func(*journalHost) {}
	hold := func(h *journalHost) { h.Connect().Acquire(fortnightLease, "long") }
	release := func(h *journalHost) {
		c := h.Connect()
		c.Call("R " + c.Acquire(fortnightLease, "long") + " long")
	}

	for name, c := range map[string]struct {
		before, after func(*journalHost)
		wait, kept    time.Duration
	}{
		"a long lease was released before": {release, nothing, 30 * time.Second, 0},
		"a long lease is held from before": {hold, nothing, 30 * time.Second, fortnight},
		"a lesser long lease follows":      {release, func(h *journalHost) { h.Connect().Acquire("600", "k") }, 10 * time.Minute, 0},
		"a longer short lease follows":     {release, func(h *journalHost) { h.Connect().Acquire("50", "k") }, 50 * time.Second, 0},
		"the same long lease follows":      {release, hold, fortnight, 0},
		"the first long lease follows":     {nothing, hold, fortnight, 0},
	} {
		for _, mode := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync} {
			hosttest.BubbleRun(t, name+"/"+mode.String(), func(t *testing.T) {
				h := startFortnightHost(t, mode)
				c.before(h)
				h.fillDisk()
				h.Connect().Acquire("30", "short")
				c.after(h)
				atOnce := h.image()
				time.Sleep(2 * store.RetryInterval)

				for _, killed := range []image{atOnce, h.image()} {
					next := h.afterKill(killed)
					next.expectWait(c.wait)
					if got := locksOf(next.Node)["long"].Lease; got != c.kept {
						t.Errorf("got a restored lease of %s, want %s", got, c.kept)
					}
				}
			})
		}
	}
}

func TestLongLeaseWhoseRecordFindsTheDiskFullCountsAsLost(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := startFortnightHost(t, replication.JournalOn)
		c := h.Connect()
		c.Acquire(fortnightLease, "recorded")
		h.disk.Fill(true)
		for key := "k"; h.Node.Status().Journal.Error == ""; key += "k" {
			c.Acquire("600", key)
		}
		h.afterKill(h.image()).expectWait(10 * time.Minute)
	})
}

func TestDamageToAnIncompleteJournalCostsAWaitForTheLongestLease(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := startFortnightHost(t, replication.JournalOn)
		h.Connect().Acquire(fortnightLease, "long")
		h.fillDisk()
		damaged := h.image()
		damaged.disk.Put("segment-0", nil)
		h.afterKill(damaged).expectWait(fortnight)
	})
}

// The journal on the disk is from before the lease.
func TestLeaseFromATimeWithoutAJournalCountsAsLostOnAFullDisk(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := startFortnightHost(t, replication.JournalOn)
		h.disk.Before(func(op, name string) {
			h.disk.FailAll(nil)
			if op == "rename" {
				h.disk.FailAll(memstorage.ErrBroken)
			}
		})
		h.setMode(replication.JournalOff)
		synctest.Wait()
		h.Connect().Acquire("600", "long")
		h.setMode(replication.JournalOn)
		synctest.Wait()
		h.Connect().Acquire("30", "short")
		h.afterKill(h.image()).expectWait(10 * time.Minute)
	})
}

func TestLeaseIsNotAnsweredWhileTheManifestOfAFailedJournalCannotCoverIt(t *testing.T) {
	t.Parallel()
	for _, lease := range []string{"50", "600"} {
		hosttest.BubbleRun(t, lease, func(t *testing.T) {
			h := startFortnightHost(t, replication.JournalOn)
			h.Connect().Acquire("30", "first")
			h.fillDisk()
			h.disk.FailWrites(memstorage.ErrBroken)
			h.ConnectAsync().Acquire(t, "30", "covered")

			replies := h.ConnectAsync().Exchange("A " + lease + " try k\n")
			if strings.Contains(strings.Join(replies, "\n"), "A ") || !h.Node.Status().Journal.Stalled {
				t.Errorf("got the replies %q and the status %+v, want no grant", replies, h.Node.Status().Journal)
			}
		})
	}
}
