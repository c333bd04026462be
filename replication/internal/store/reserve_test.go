package store_test

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// emptyReserve is the documented reserve of a node without locks.
const emptyReserve = 256 << 10

func (h *journalHost) fileSize(name string) int { return len(h.disk.Files()[name]) }

// acquireMany acquires keys of the given length, and returns the requests that release them.
func acquireMany(c *nodetest.Caller, count, keyLength int) (releases []string) {
	for i := range count {
		key := fmt.Sprintf("%0*d", keyLength, i)
		releases = append(releases, "R "+c.Acquire("600", key)+" "+key)
	}
	return releases
}

func TestReserveIsLittleMoreThanTheSnapshotAndKeepsAllLocksOnAFullDisk(t *testing.T) {
	t.Parallel()
	longName := strings.Repeat("n", 200)
	for name, use := range map[string]func(*journalHost){
		"short keys":      func(h *journalHost) { acquireMany(h.ConnectAs(""), 10_000, 16) },
		"long keys":       func(h *journalHost) { acquireMany(h.Connect(), 1000, 1000) },
		"a long identity": func(h *journalHost) { acquireMany(h.ConnectAs(longName), 3000, 16) },
		"shared holders of a long key": func(h *journalHost) {
			c := h.Connect()
			for range 1000 {
				c.Acquire("600/1000", strings.Repeat("k", 1000))
			}
		},
		"waiters for a long key": func(h *journalHost) {
			key := strings.Repeat("k", 1000)
			h.Connect().Acquire("600", key)
			c := h.ConnectAs("")
			for i := range 2000 {
				c.Send(fmt.Sprintf("A#%d 600 0 %s", i+1, key))
			}
			h.AwaitWaiters(2000)
		},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn)
			h.Options.MaxWaitersPerKey = 10_000
			h.Options.Access = access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, []access.Client{hosttest.Team(longName)})
			use(h.start())
			time.Sleep(2 * time.Second)
			held, waiting := h.Count()
			reserve := h.fileSize("reserve")

			h.fillDisk()
			h.MustStop()
			h.freeDisk()
			if gotHeld, gotWaiting := h.start().Count(); gotHeld != held || gotWaiting != waiting || h.Node.Status().Doubt != nil {
				t.Errorf("got %d locks, %d waiters and the doubt %+v, want %d, %d and none", gotHeld, gotWaiting, h.Node.Status().Doubt, held, waiting)
			}
			if snapshot := h.fileSize("snapshot"); reserve < snapshot || reserve > emptyReserve+snapshot*5/3 {
				t.Errorf("got a reserve of %d bytes for a snapshot of %d", reserve, snapshot)
			}
		})
	}
}

func TestReserveShrinksWhenTheLocksAreReleased(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		if got := h.fileSize("reserve"); got != emptyReserve {
			t.Errorf("got %d bytes at the start, want %d", got, emptyReserve)
		}
		c := h.Connect()
		releases := acquireMany(c, 1000, 1000)
		time.Sleep(2 * time.Second)
		grown := h.fileSize("reserve")

		for i, release := range releases {
			if i == 800 { // The reserve shrinks to a little more than is allowed below, and must shrink again.
				time.Sleep(2 * time.Second)
			}
			c.Call(release)
		}
		time.Sleep(2 * time.Second)
		if got := h.fileSize("reserve"); grown < 1000*1000 || got > 2*emptyReserve {
			t.Errorf("got %d bytes with the locks and %d without, want at most %d without", grown, got, 2*emptyReserve)
		}
	})
}

func TestReserveHasRoomForLocksFromAfterTheDiskFilled(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		acquireMany(h.Connect(), 400, 1000)
		time.Sleep(2 * time.Second)
		h.fillDisk()
		acquireMany(h.ConnectAs(""), 3000, 16)
		h.restart()
		h.ExpectHeld(3400)
	})
}

// acquireLongKeys acquires more than the smallest reserve holds.
func (h *journalHost) acquireLongKeys() (count int) {
	c := h.Connect()
	for ; count < 400; count++ {
		c.Acquire("600", fmt.Sprint(count, strings.Repeat("k", 900)))
	}
	return count
}

func TestReserveGrowsWithTheLocks(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		count := h.acquireLongKeys()
		time.Sleep(2 * time.Second)
		h.MustStop()

		h.disk.Fill(true)
		h.start().fillDisk()
		h.restart()
		h.ExpectHeld(count)
	})
}

func TestStopFailsAndStartDoubtsIfTheLocksOutgrowTheReserve(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.grantAndRelease()
		h.fillDisk()
		h.acquireLongKeys()
		if err := h.Stop(); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("got %v, want the disk's error", err)
		}
		h.image().expectLoss(t, "filler", "held")
	})
}
