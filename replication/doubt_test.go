package replication

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/nodetest"
)

// losses are the ways in which the disk of a killed node can lose the lock "last".
var losses = map[string]func(*memdisk.Dir){
	"a flipped bit": func(d *memdisk.Dir) {
		segment := d.Files()["segment-0"]
		segment[bytes.LastIndex(segment, []byte("last"))] ^= 1
		d.Put("segment-0", segment)
	},
	"a short segment":    func(d *memdisk.Dir) { d.Put("segment-0", d.Files()["segment-0"][:20]) },
	"an empty segment":   func(d *memdisk.Dir) { d.Put("segment-0", nil) },
	"a zeroed segment":   func(d *memdisk.Dir) { d.Put("segment-0", make([]byte, 4096)) },
	"a missing segment":  func(d *memdisk.Dir) { _ = d.Remove("segment-0") },
	"a missing snapshot": func(d *memdisk.Dir) { _ = d.Remove("snapshot") },
	"an empty directory": func(d *memdisk.Dir) { _, _, _ = d.Remove("snapshot"), d.Remove("segment-0"), d.Remove("segment-1") },
}

// hostAfterLoss returns a started host that has lost a lock.
func hostAfterLoss(t *testing.T, mode JournalMode, lose func(*memdisk.Dir)) *journalHost {
	h := newJournalHost(t, mode)
	h.options.MaxLease = time.Minute
	h.start().connect().Acquire("60", "last")
	h.kill()
	lose(h.disk)
	return h.start()
}

func (h *journalHost) expectNoGrant() {
	h.tb.Helper()
	if reply := h.connect().Call("A 60 try last"); !strings.Contains(reply, "not-ready") {
		h.tb.Errorf("got %q, want not-ready", reply)
	}
}

func (h *journalHost) restart() {
	h.mustStop()
	h.start()
}

func TestDefaultModeServesAfterLossAndReportsItUntilRecovery(t *testing.T) {
	t.Parallel()
	for name, lose := range losses {
		bubbleRun(t, name, func(t *testing.T) {
			h := hostAfterLoss(t, JournalOn, lose)
			h.connect().Acquire("60", "last")
			time.Sleep(2 * time.Minute)
			h.restart()
			if d := h.node.Status().Doubt; d == nil || d.Waits() || !h.warned("locks-in-doubt") {
				t.Fatalf("got the doubt %+v and the warnings %q", d, h.warnings())
			}
			if _, err := h.node.Recover(RecoveryRequest{}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			h.image().withoutPower().expect(t)
			if _, err := h.node.Recover(RecoveryRequest{}); !errors.Is(err, ErrCannotRecover) {
				t.Errorf("got %v from a second recovery", err)
			}
		})
	}
}

func TestFsyncGrantsNothingForMaxLeaseAfterLoss(t *testing.T) {
	t.Parallel()
	for name, lose := range losses {
		bubbleRun(t, name, func(t *testing.T) {
			h := hostAfterLoss(t, JournalFsync, lose)
			h.expectNoGrant()
			// The lost lock may have the earlier max_lease.
			h.options.MaxLease, h.options.Journal = time.Minute/2, JournalOn
			h.restart()
			time.Sleep(time.Minute - time.Second)
			if h.node.Serving() {
				t.Error("the node serves before max_lease has passed")
			}
			time.Sleep(3 * time.Second)
			h.connect().Acquire("30", "last")
			h.image().expect(t, "last")
		})
	}
}

func TestWaitCoversEarlierMaxLeaseUntilThatHasPassed(t *testing.T) {
	t.Parallel()
	for uptime, want := range map[time.Duration]time.Duration{time.Minute: 5 * time.Minute, 6 * time.Minute: time.Minute} {
		bubble(t, func(t *testing.T) {
			h := newJournalHost(t, JournalFsync)
			h.options.MaxLease = 5 * time.Minute
			h.start().options.MaxLease = time.Minute
			h.reload()
			time.Sleep(uptime)
			h.kill()
			losses["a missing snapshot"](h.disk)
			if got := h.start().node.Status().Doubt; got == nil || got.Wait != want {
				t.Errorf("after %s: got the doubt %+v, want a wait of %s", uptime, got, want)
			}
		})
	}
}

func TestUnreadableGenerationIsNotTakenForAFirstStart(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, JournalOff)
	h.storage.put("generation", "")
	h.image().expectLoss(t)
}

func TestFsyncGrantsNothingIfItCannotEvenNoteItsFailure(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, JournalFsync)
	h.disk.Before(func(op, _ string) {
		if h.disk.FailAll(nil); op == "open" {
			h.disk.FailAll(errBroken)
		}
	})
	h.start().expectNoGrant()
}

func TestRecoveryEndsTheWaitUnlessItIsADryRun(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := hostAfterLoss(t, JournalFsync, losses["a flipped bit"])
		for _, dryRun := range []bool{true, false} {
			h.expectNoGrant()
			if r, err := h.node.Recover(RecoveryRequest{DryRun: dryRun}); err != nil || !strings.Contains(r.Doubt.Cause, "segment-0") {
				t.Fatalf("got %+v, %v", r, err)
			}
			synctest.Wait()
		}
		h.connect().Acquire("60", "last")
	})
}

func TestDoubtSurvivesPowerLossAtAnyPointOfTheStart(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newJournalHost(t, JournalFsync).start()
		h.connect().Acquire("60", "last")
		h.kill()
		losses["an empty segment"](h.disk)
		for i, point := range crashPoints(t, h.image()) {
			if next := point.withoutPower().host(t).start(); next.node.Status().Doubt == nil {
				t.Errorf("the doubt is gone at point %d", i)
			}
		}
	})
}

func TestOnlyUnsyncedJournalIsInDoubtAfterReboot(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		mode           JournalMode
		stops, inDoubt bool
	}{{JournalOn, false, true}, {JournalOn, true, false}, {JournalFsync, false, false}} {
		h := newJournalHost(t, c.mode).start()
		h.grantAndRelease()
		if c.stops {
			h.storage.breakAt("store", "state", fails)
			h.mustStop()
		}
		next := h.image().withoutPower().host(t)
		next.reboots++
		if d := next.start().node.Status().Doubt; (d != nil) != c.inDoubt || !next.node.Serving() {
			t.Errorf("%+v: got the doubt %+v", c, d)
		}
	}
}

func TestNodeGrantsNothingWhileItCannotDropItsJournal(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newJournalHost(t, JournalOn).start()
		token := h.connect().Acquire("600", "last")
		h.disk.FailAll(errBroken)
		c := h.connect()
		c.Send("R "+token+" last", "A 600 try last")
		if got := c.ReadToEnd(); len(got) > 0 {
			t.Errorf("got the replies %q, which a crash would undo", got)
		}
		synctest.Wait()
		h.expectNoGrant()
		if got := h.node.Status().Journal; !got.Stalled || !strings.Contains(got.Error, errBroken.Error()) {
			t.Errorf("got the status %+v", got)
		}
		h.disk.FailAll(nil)
		time.Sleep(2 * time.Second)
		h.connect().Acquire("600", "new")
		h.image().expect(t, "last", "new")
	})
}

func TestNodeAnswersPingsAndStopsWhileItsDiskHangs(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, JournalOn)
	h.options.FailureTimeout, h.options.Heartbeat = 100*time.Millisecond, 20*time.Millisecond
	h.start()
	thawed := make(chan struct{})
	defer close(thawed)
	var hangs atomic.Bool
	h.disk.Before(func(string, string) {
		hangs.Store(true)
		<-thawed
	})
	h.connect().Send("A 600 try k")
	nodetest.Eventually(t, "the write hangs", hangs.Load)
	if reply := h.connect().Call("P"); reply != "P" {
		t.Errorf("got %q, want a pong", reply)
	}
	nodetest.Eventually(t, "the node stops granting", func() bool {
		h.node.store.Journal.Housekeep()
		return !h.node.Serving()
	})
	h.expectNoGrant()
	h.reload()
	if got := h.node.Status().Journal; !got.Stalled || got.Error == "" || !h.warned("disk-stalled") {
		t.Errorf("got the status %+v and the warnings %q", got, h.warnings())
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := h.node.Shutdown(ctx); !errors.Is(err, ErrDiskHangs) {
		t.Errorf("got %v, want the error for a disk that hangs", err)
	}
}

// The snapshot is written only by the goroutine that wants to reply, as if the other one were slow.
func TestNoReplyLeavesBeforeTheFirstSnapshot(t *testing.T) {
	t.Parallel()
	for _, mode := range []JournalMode{JournalOn, JournalFsync} {
		bubble(t, func(t *testing.T) {
			h := newJournalHost(t, JournalOff).start()
			c := h.connect()
			c.Acquire("600", "inherited")
			h.holdsBack.Store(true)
			h.setMode(mode)
			h.holdsBack.Store(false)
			c.Acquire("600", "new")
			crashed := h.image()
			if mode == JournalFsync {
				crashed = crashed.withoutPower()
			}
			crashed.expect(t, "inherited", "new")
		})
	}
}
