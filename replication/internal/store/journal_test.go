package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestNoReplyLeavesBeforeItsRecord(t *testing.T) {
	t.Parallel()
	for _, mode := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync} {
		h := newJournalHost(t, mode).start()
		atReply := make(chan image, 1)
		client, server := nodetest.Pipe()
		h.Serve(spyConn{server, func() {
			if i := h.image(); mode == replication.JournalFsync {
				atReply <- i.withoutPower()
			} else {
				atReply <- i
			}
		}})
		c := nodetest.NewCaller(t, client)
		token := c.Acquire("600", "k")
		(<-atReply).expect(t, "k")
		c.Call("R " + token + " k")
		(<-atReply).expect(t)

		other := h.Connect()
		token = other.Acquire("600", "awaited")
		c.Send("A 600 0 awaited")
		h.AwaitWaiters(1)
		other.Send("R " + token + " awaited")
		granted := nodetest.ParseToken(t, nodetest.TokenOf(t, c.Receive()))
		if got := locksOf((<-atReply).host(t).start().Node)["awaited"].Token; got != granted {
			t.Errorf("journal %s: got token %d, want the waiter's %d", mode, got, granted)
		}
	}
}

func TestUnansweredEndsReachTheJournal(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		c := h.Connect()
		c.Acquire("2", "expires")
		if _, err := h.Node.ForceRelease("forced", nodetest.ParseToken(t, c.Acquire("600", "forced"))); err != nil {
			t.Fatal(err)
		}
		h.image().expect(t, "expires")
		time.Sleep(3500 * time.Millisecond)
		h.image().expect(t)
	})
}

func TestCrashCostsLeasesOnlyTheDowntime(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		c := h.Connect()
		c.Acquire("600", "long")
		c.Acquire("30", "short")
		token := c.Acquire("30", "renewed")
		time.Sleep(2 * time.Second)
		c.Call("K " + token + " 600 renewed")
		time.Sleep(time.Second)
		crashed := h.image()
		h.Kill()
		time.Sleep(97 * time.Second)
		next := crashed.host(t).start()
		locks := locksOf(next.Node)
		for key, want := range map[string]time.Duration{
			"long": 500 * time.Second, "renewed": 502 * time.Second, "short": 2 * h.Options.FailureTimeout,
		} {
			if got := locks[key].Left; got != want {
				t.Errorf("%s has %s left, want %s", key, got, want)
			}
		}
		if !next.Warned("journal-restored") {
			t.Errorf("got the warnings %q, want one about the crash", next.Warnings())
		}
	})
}

// The tables of a node that has left a quorum keep the quorum's time. The snapshot and the batches
// of its journal must both use that time.
func TestCrashAfterLeavingQuorumKeepsLeases(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{time.Hour, -5 * time.Minute} {
		hosttest.BubbleRun(t, ahead.String(), func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOff)
			h.tablesAhead = ahead
			c := h.start().Connect()
			c.Acquire("600", "in the snapshot")
			h.Options.Journal = replication.JournalOn
			h.Node.Reconfigure(h.Settings())
			synctest.Wait()
			c.Acquire("600", "in a batch")
			crashed := h.image()
			h.Kill()
			locks := locksOf(crashed.host(t).start().Node)
			for _, key := range []string{"in the snapshot", "in a batch"} {
				if got := locks[key].Left; got != 10*time.Minute {
					t.Errorf("the lock %s has %s left, want 10m", key, got)
				}
			}
		})
	}
}

func TestTokensGrowAcrossCrashesWhateverTheClock(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn)
		h.Storage.Put("generation", "2000000000") // Decades ahead of the clock.
		var last uint64
		for round := range 4 {
			h.start()
			if round == 0 { // The generation in the storage shows that the node has lost its directory.
				h.acceptLoss()
			}
			token := nodetest.ParseToken(t, h.Connect().Acquire("600", fmt.Sprint("k", round)))
			if token <= last {
				t.Errorf("start %d: got token %d after %d", round, token, last)
			}
			if last, h = token, h.image().host(t); round == 2 {
				h.Storage = new(memstorage.Storage)
			}
		}
	})
}

func TestWaitersKeepTheirPlacesAcrossCrash(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		token := h.Connect().Acquire("600", "k")
		queue := func(h *journalHost, name string) *nodetest.Caller {
			c := h.Connect()
			c.Call("H " + name + "............ 1")
			c.Send("A#1 30 0 k")
			synctest.Wait()
			return c
		}
		queue(h, "anna")
		queue(h, "bert")
		time.Sleep(1500 * time.Millisecond) // No reply waits for these records, so housekeeping writes them.
		next := h.image().host(t).start()
		queue(next, "bert")
		anna := queue(next, "anna")
		next.Connect().Call("R " + token + " k")
		nodetest.TokenOf(t, anna.Receive())
	})
}

func TestRepeatedCrashesDuringStartLoseNothing(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalFsync).start()
		h.grantAndRelease()
		crashed := h.image()
		h.MustStop()
		for _, from := range []image{crashed, h.image()} {
			for n, first := range from.crashPointsOfAStart(t) {
				first.expect(t, "held")
				first.withoutPower().expect(t, "held")
				if n%4 != 2 {
					continue
				}
				for _, second := range first.crashPointsOfAStart(t)[4:] {
					second.expect(t, "held")
				}
			}
		}
	})
}

func TestOnlyFsyncWaitsForTheDiskOncePerBatchOfShortLeases(t *testing.T) {
	t.Parallel()
	for mode, want := range map[replication.JournalMode]int{replication.JournalOn: 0, replication.JournalFsync: 1} {
		hosttest.BubbleRun(t, mode.String(), func(t *testing.T) {
			h := newJournalHost(t, mode).start()
			c := h.Connect()
			churnKey(c, "first of its lease", 1)
			synctest.Wait()
			before := h.disk.Syncs()
			var writes atomic.Int64
			h.disk.Before(func(op, name string) {
				if op == "write" && strings.HasPrefix(name, "segment") {
					writes.Add(1)
				}
			})

			c.Send("A 60 try a", "A 60 try b", "A 60 try c")
			for range 3 {
				c.Receive()
			}
			c.Call("A 60 try a")
			if got := h.disk.Syncs() - before; got != want {
				t.Errorf("journal %s: got %d syncs, want %d", mode, got, want)
			}
			if got := writes.Load(); mode == replication.JournalOn && got != 1 {
				t.Errorf("got %d writes for one batch, want 1", got)
			}
			h.image().withoutPower().expect(t, []string{"a", "b", "c"}[:3*want]...)
		})
	}
}

// A record that is lost before one that is kept would look like damage.
func TestFsyncLeavesNoRecordUnsynced(t *testing.T) {
	t.Parallel()
	now := newJournalHost(t, replication.JournalFsync).start().image()
	if !bytes.Equal(now.disk.Files()["segment-0"], now.withoutPower().disk.Files()["segment-0"]) {
		t.Error("the segment has a record that is not on the disk")
	}
}

func TestJournalOffKeepsNoFiles(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalOn).start()
	h.grantAndRelease()
	off := h.image().host(t)
	off.Options.Journal = replication.JournalOff
	off.start().Connect().Acquire("600", "new")
	expectKeys(t, off.Node, "held", "new")
	if got := off.Node.Status().Journal; got != (replication.JournalStatus{Mode: "off"}) || off.diskBytes() > 0 {
		t.Errorf("got the status %+v and %d bytes, want no journal", got, off.diskBytes())
	}
	off.image().expectLoss(t)
}

func TestReloadChangesTheJournalMode(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOff).start()
		c := h.Connect()
		var keys []string
		for i, mode := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync, replication.JournalOff, replication.JournalFsync, replication.JournalOn, replication.JournalOff} {
			h.setMode(mode)
			synctest.Wait()
			keys = append(keys, fmt.Sprint("k", i))
			c.Acquire("600", keys[i])
			if got := h.Node.Status().Journal; got.Mode != mode.String() || (got.Bytes == 0) != (mode == replication.JournalOff) {
				t.Errorf("journal %s: got the status %+v", mode, got)
			}
			switch mode {
			case replication.JournalOn:
				h.image().expect(t, keys...)
			case replication.JournalFsync:
				h.image().withoutPower().expect(t, keys...)
			case replication.JournalOff:
				h.image().expectLoss(t)
			}
		}
	})
}

func TestOnlyALaterBoundOutdatesTheJournal(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.grantAndRelease()
		before := h.image()
		h.Storage.BreakAt("store", "generation", memstorage.Hangs)
		h.Reload() // A reload raises the bound.
		synctest.Wait()
		recorded := h.image().withoutPower()
		h.Storage.Repair()
		time.Sleep(store.Timeout + store.RetryInterval + time.Second)
		after := h.image()
		if before.storage.Get("generation") == after.storage.Get("generation") {
			t.Fatal("the bound has not changed")
		}
		recorded.expect(t, "held")
		image{recorded.disk, after.storage}.expect(t, "held")
		after.expect(t, "held")
		image{after.disk, before.storage}.expect(t, "held") // A power loss has taken the storage's last write.
		image{after.disk, new(memstorage.Storage)}.expect(t, "held")
		next := image{before.disk, after.storage}.host(t).start()
		expectKeys(t, next.Node, "held")
		if !next.Warned("journal-outdated") || next.Node.Status().Doubt == nil {
			t.Errorf("got the warnings %q, want an outdated journal and a doubt", next.Warnings())
		}
	})
}

func TestPlannedStopKeepsLocksWhateverTheStorageKeeps(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*journalHost){
		"everything":        func(*journalHost) {},
		"nothing":           func(h *journalHost) { h.Storage = new(memstorage.Storage) },
		"a damaged file":    func(h *journalHost) { h.Storage.Put("state", "damaged") },
		"an invalid number": func(h *journalHost) { h.Storage.Put("generation", "") },
	} {
		t.Run(name, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn).start()
			h.grantAndRelease()
			h.MustStop()
			spoil(h)
			h.image().withoutPower().expect(t, "held")
		})
	}
}

func TestPlannedStopLeavesLocksToJournalIfStorageFails(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalOn).start()
	h.grantAndRelease()
	h.Storage.BreakAt("store", "state", memstorage.Fails)
	h.MustStop()
	h.image().withoutPower().expect(t, "held")
}

// A storage need not sync, so a power loss can bring back the files of the last planned stop.
func TestJournalOutranksStateFileThatHasReturned(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalFsync).start()
	token := h.Connect().Acquire("600", "released")
	h.MustStop()
	stopped := h.Storage.Copy()
	c := h.start().Connect()
	c.Call("R " + token + " released")
	c.Acquire("600", "new")
	image{h.disk, stopped}.withoutPower().expect(t, "new")
}

func TestFullDiskCostsNoGrantAndACrashThenIsReported(t *testing.T) {
	t.Parallel()
	for _, mode := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := newJournalHost(t, mode).start()
			h.Connect().Acquire("600", "held")
			for round := range 2 {
				c := h.Connect()
				token := c.Acquire("600", "released")
				h.fillDisk()
				c.Call("R " + token + " released")
				h.image().expectLoss(t, "filler", "held", "released")
				token = c.Acquire("600", "new")
				time.Sleep(2 * store.RetryInterval)
				if got := h.Node.Status().Journal; !strings.Contains(got.Error, syscall.ENOSPC.Error()) || !h.Warned("journal-failed") {
					t.Errorf("got the status %+v and the warnings %q, want the disk's error", got, h.Warnings())
				}
				h.freeDisk()
				time.Sleep(12 * time.Second) // The manual promises an attempt every 10 seconds.
				if got := h.Node.Status().Journal; got.Error != "" || h.Logged("journal-resumed") != round+1 {
					t.Errorf("after the repair: got the status %+v", got)
				}
				h.image().expect(t, "held", "new")
				h.Connect().Call("R " + token + " new")
			}
		})
	}
}

func TestNodeDoesNotStartIfFileCannotBeRead(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalOn).start()
	h.grantAndRelease()
	for _, name := range []string{"snapshot", "segment-0", "manifest", "doubt"} {
		next := h.image().host(t)
		next.disk.Before(func(_, file string) {
			if next.disk.FailAll(nil); file == name {
				next.disk.FailAll(memstorage.ErrBroken)
			}
		})
		if err := next.tryStart(); !errors.Is(err, memstorage.ErrBroken) || !strings.Contains(err.Error(), name) {
			t.Errorf("got %v, want the error of %s", err, name)
		}
	}
}

func TestDamagedJournalFileIsSetAsideAndNamed(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalOn).start()
	for _, key := range []string{"first", "second", "third"} {
		h.Connect().Acquire("600", key)
	}
	for name, kept := range map[string][]string{"snapshot": nil, "segment-0": {"first"}} {
		next := h.image().host(t)
		file := next.disk.Files()[name]
		file[max(40, bytes.Index(file, []byte("second")))] ^= 1
		next.disk.Put(name, file)
		expectKeys(t, next.start().Node, kept...)
		named := next.Logs.FilterField(zap.String("file", name)).FilterField(zap.String("set_aside_as", name+".unreadable"))
		if !next.Warned("journal-damaged") || named.Len() != 1 || !bytes.Equal(next.disk.Files()[name+".unreadable"], file) {
			t.Errorf("%s was not set aside and named; got the warnings %q", name, next.Warnings())
		}
		next.acceptLoss()
		next.Connect().Acquire("600", "new")
		expectKeys(t, next.image().host(t).start().Node, append(kept, "new")...)
	}
}
