package store_test

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
)

// emptyReserve is the documented reserve of a node without locks.
const emptyReserve = 384 << 10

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
	for ; count < 500; count++ {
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

// acquireUntilRefused returns the number of grants. request has a verb for the tag, which is the key's number too.
func acquireUntilRefused(t *testing.T, c *nodetest.Caller, request string) (granted int) {
	t.Helper()
	for ; granted < 100_000; granted++ {
		reply := c.Call(fmt.Sprintf(request, granted+1))
		if strings.Contains(reply, " too-many-keys ") {
			return granted
		}
		if !strings.HasPrefix(reply, "A") {
			t.Fatalf("got %q, want a grant or too-many-keys", reply)
		}
	}
	t.Fatal("no acquire was refused")
	return granted
}

func TestFullDiskRefusesTheLocksThatAStopCouldNotKeep(t *testing.T) {
	t.Parallel()
	for name, request := range map[string]string{
		"short keys": "A#%[1]d 30 try key/%[1]d",
		"long keys":  "A#%[1]d 30 try %01000[1]d",
		"notes":      "A#%[1]d+note=" + strings.Repeat("n", 500) + " 30 try key/%[1]d",
		"one key":    "A#%d 30/* try " + strings.Repeat("k", 200),
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn).start()
			h.fillDisk()
			granted := acquireUntilRefused(t, h.ConnectAs(""), request)
			time.Sleep(2 * time.Second)
			if granted < 300 || !h.Warned("limit-reached") {
				t.Errorf("got %d grants and the warnings %q, want hundreds and the limit", granted, h.Warnings())
			}

			for range 2 { // The second stop finds the reserve used up by the first.
				h.restart()
				h.ExpectHeld(granted)
				granted += acquireUntilRefused(t, h.ConnectAs(""), strings.Replace(request, "try ", "try more", 1))
			}
			if doubt := h.Node.Status().Doubt; doubt != nil {
				t.Errorf("got the doubt %+v", doubt)
			}

			h.freeDisk()
			time.Sleep(2 * time.Second)
			acquireMany(h.Connect(), 10, 999)
		})
	}
}

func TestFullDiskGivesTheRoomOfAReleasedLockToTheNext(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.fillDisk()
		c := h.Connect()
		for i := range 1000 {
			key := fmt.Sprintf("%01000d", i)
			c.Call("R " + c.Acquire("30", key) + " " + key)
		}
	})
}

func TestBurstIntoTheSegmentsOfAFullDiskStaysWithinTheReserve(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		c := h.Connect()
		for h.fileSize("segment-0") < 2<<20 {
			churnKey(c, strings.Repeat("k", 1000), 20)
		}
		h.disk.Fill(true)
		granted := 0
		for strings.HasPrefix(c.Call(fmt.Sprintf("A 30 try %01000d", granted)), "A") {
			granted++
			synctest.Wait()
		}

		for h.Node.Status().Journal.Error == "" {
			c.Call(fmt.Sprintf("K %d 30 %01000d", locksOf(h.Node)[fmt.Sprintf("%01000d", 0)].Token, 0))
		}
		h.Storage.BreakAt("store", memstorage.Any, memstorage.Fails)
		h.restart()
		h.ExpectHeld(granted)
	})
}

func TestStopOnAFullDiskLeavesOutTheWaitersAndKeepsTheLocks(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn)
		h.Options.MaxWaitersPerKey = 10_000
		h.start().fillDisk()
		key := strings.Repeat("k", 200)
		h.Connect().Acquire("600", key)
		c := h.ConnectAs("")
		for i := range 4000 {
			c.Send(fmt.Sprintf("A#%d 600 0 %s", i+1, key))
		}
		h.AwaitWaiters(4000)

		h.MustStop()
		if !h.Warned("waiters-not-stored") {
			t.Errorf("got the warnings %q, want one about the waiters", h.Warnings())
		}
		h.image().expect(t, key)
	})
}

func TestStopFailsAndStartWaitsIfNotEvenTheReserveCanBeWritten(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.grantAndRelease()
		h.fillDisk()
		h.disk.FailWrites(syscall.EIO)
		if err := h.Stop(); !errors.Is(err, syscall.EIO) {
			t.Errorf("got %v, want the disk's error", err)
		}
		h.image().expectLoss(t, "filler", "held")
		h.image().host(t).start().expectNoGrant()
	})
}
