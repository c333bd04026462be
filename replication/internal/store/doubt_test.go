package store_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/poll"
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
func hostAfterLoss(t *testing.T, mode replication.JournalMode, lose func(*memdisk.Dir)) *journalHost {
	h := newJournalHost(t, mode)
	h.start().Connect().Acquire("60", "last")
	h.Kill()
	lose(h.disk)
	return h.start()
}

func (h *journalHost) expectNoGrant() {
	h.TB.Helper()
	if reply := h.Connect().Call("A 60 try last"); !strings.Contains(reply, "not-ready") {
		h.TB.Errorf("got %q, want not-ready", reply)
	}
}

func (h *journalHost) restart() {
	h.MustStop()
	h.start()
}

func TestNodeWithJournalOffServesAfterLossAndReportsItUntilRecovery(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hostAfterLoss(t, replication.JournalOff, func(*memdisk.Dir) {})
		h.Connect().Acquire("60", "last")
		time.Sleep(2 * time.Minute)
		h.setMode(replication.JournalOn)
		h.restart()
		if d := h.Node.Status().Doubt; d == nil || d.Waits() || !h.Warned("locks-in-doubt") {
			t.Fatalf("got the doubt %+v and the warnings %q", d, h.Warnings())
		}
		if _, err := h.Node.Recover(replication.RecoveryRequest{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		h.image().withoutPower().expect(t)
		if _, err := h.Node.Recover(replication.RecoveryRequest{}); !errors.Is(err, replication.ErrCannotRecover) {
			t.Errorf("got %v from a second recovery", err)
		}
	})
}

func TestNodeGrantsNothingForTheLongestLeaseAfterLoss(t *testing.T) {
	t.Parallel()
	for _, mode := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync} {
		for name, lose := range losses {
			hosttest.BubbleRun(t, mode.String()+"/"+name, func(t *testing.T) {
				h := hostAfterLoss(t, mode, lose)
				h.expectNoGrant()
				// The lost lock outlasts the new max_lease.
				h.Options.MaxLease, h.Options.Journal = time.Minute/2, replication.JournalOn
				h.restart()
				time.Sleep(time.Minute - time.Second)
				if h.Node.Serving() {
					t.Error("the node serves before the lease has passed")
				}
				time.Sleep(3 * time.Second)
				h.Connect().Acquire("30", "last")
				h.image().expect(t, "last")
			})
		}
	}
}

func TestWaitCoversEarlierMaxLeaseUntilThatHasPassed(t *testing.T) {
	t.Parallel()
	for uptime, want := range map[time.Duration]time.Duration{time.Minute: 5 * time.Minute, 6 * time.Minute: time.Minute} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOff)
			h.Options.MaxLease = 5 * time.Minute
			h.start().Options.MaxLease = time.Minute
			h.Reload()
			time.Sleep(uptime)
			h.Kill()
			h.Options.Journal = replication.JournalFsync
			if got := h.start().Node.Status().Doubt; got == nil || got.Wait != want {
				t.Errorf("after %s: got the doubt %+v, want a wait of %s", uptime, got, want)
			}
		})
	}
}

func TestUnreadableGenerationIsNotTakenForAFirstStart(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalOff)
	h.Storage.Put("generation", "")
	h.image().expectLoss(t)
}

func TestFsyncGrantsNothingIfItCannotEvenNoteItsFailure(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalFsync)
	h.disk.Before(func(op, _ string) {
		if h.disk.FailAll(nil); op == "open" {
			h.disk.FailAll(memstorage.ErrBroken)
		}
	})
	h.start().expectNoGrant()
}

func TestRecoveryNamesItsRequesterIfKnown(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{"127.0.0.1:9": ": 127.0.0.1:9", "@": ""} {
		hosttest.BubbleRun(t, addr, func(t *testing.T) {
			h := hostAfterLoss(t, replication.JournalFsync, losses["a flipped bit"])
			if _, err := h.Node.Recover(replication.RecoveryRequest{By: replication.Requester{Addr: addr}}); err != nil {
				t.Fatal(err)
			}
			if h.Logs.FilterField(zap.String("detail", "an operator has accepted the loss"+want)).Len() != 1 {
				t.Errorf("got the log %v", h.Logs.All())
			}
		})
	}
}

func TestRecoveryEndsTheWaitUnlessItIsADryRun(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hostAfterLoss(t, replication.JournalFsync, losses["a flipped bit"])
		for _, dryRun := range []bool{true, false} {
			h.expectNoGrant()
			if r, err := h.Node.Recover(replication.RecoveryRequest{DryRun: dryRun}); err != nil || !strings.Contains(r.Doubt.Cause, "segment-0") {
				t.Fatalf("got %+v, %v", r, err)
			}
			synctest.Wait()
		}
		h.Connect().Acquire("60", "last")
	})
}

func TestOnlyUnsyncedJournalIsInDoubtAfterReboot(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		mode           replication.JournalMode
		stops, inDoubt bool
	}{{replication.JournalOn, false, true}, {replication.JournalOn, true, false}, {replication.JournalFsync, false, false}} {
		h := newJournalHost(t, c.mode).start()
		h.grantAndRelease()
		if c.stops {
			h.Storage.BreakAt("store", "state", memstorage.Fails)
			h.MustStop()
		}
		next := h.image().withoutPower().host(t)
		next.reboots++
		if d := next.start().Node.Status().Doubt; (d != nil) != c.inDoubt || next.Node.Serving() == c.inDoubt {
			t.Errorf("%+v: got the doubt %+v", c, d)
		}
	}
}

func TestNodeGrantsNothingWhileItCanWriteNeitherJournalNorManifest(t *testing.T) {
	t.Parallel()
	for _, lease := range []string{"30", "600"} { // Only the longer one is synced.
		hosttest.BubbleRun(t, lease, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn).start()
			token := h.Connect().Acquire(lease, "last")
			h.disk.FailAll(memstorage.ErrBroken)
			c := h.Connect()
			c.Send("R "+token+" last", "A "+lease+" try last")
			if got := c.ReadToEnd(); len(got) > 0 {
				t.Errorf("got the replies %q, which a crash would undo", got)
			}
			synctest.Wait()
			h.expectNoGrant()
			if got := h.Node.Status().Journal; !got.Stalled || !strings.Contains(got.Error, memstorage.ErrBroken.Error()) {
				t.Errorf("got the status %+v", got)
			}
			h.disk.FailAll(nil)
			time.Sleep(2 * time.Second)
			h.Connect().Acquire(lease, "new")
			h.image().expect(t, "last", "new")
		})
	}
}

func TestNodeAnswersPingsAndStopsWhileItsDiskHangs(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalOn)
	h.Options.FailureTimeout = time.Hour
	h.start()
	thawed := make(chan struct{})
	defer close(thawed)
	var hangs atomic.Bool
	h.disk.Before(func(string, string) {
		hangs.Store(true)
		<-thawed
	})
	h.Connect().Send("A 600 try k")
	poll.Until(t, "the write hangs", hangs.Load)
	if reply := h.Connect().Call("P"); reply != "P" {
		t.Errorf("got %q, want a pong", reply)
	}
	h.Options.FailureTimeout, h.Options.Heartbeat = 100*time.Millisecond, 20*time.Millisecond
	h.Reload()
	poll.Until(t, "the node stops granting", func() bool {
		h.Node.Parts().Store.Journal.Housekeep()
		return !h.Node.Serving()
	})
	h.expectNoGrant()
	h.Reload()
	if got := h.Node.Status().Journal; !got.Stalled || got.Error == "" || !h.Warned("disk-stalled") {
		t.Errorf("got the status %+v and the warnings %q", got, h.Warnings())
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := h.Node.Shutdown(ctx); !errors.Is(err, replication.ErrDiskHangs) {
		t.Errorf("got %v, want the error for a disk that hangs", err)
	}
}

// The snapshot is written only by the goroutine that wants to reply, as if the other one were slow.
func TestNoReplyLeavesBeforeTheFirstSnapshot(t *testing.T) {
	t.Parallel()
	for _, mode := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOff).start()
			c := h.Connect()
			c.Acquire("600", "inherited")
			h.holdsBack.Store(true)
			h.setMode(mode)
			h.holdsBack.Store(false)
			c.Acquire("600", "new")
			crashed := h.image()
			if mode == replication.JournalFsync {
				crashed = crashed.withoutPower()
			}
			crashed.expect(t, "inherited", "new")
		})
	}
}

func TestDoubtEndsAfterMaxLeaseAndStaysInTheHistory(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn)
		h.Options.MaxLease = time.Minute
		h.start().Connect().Acquire("60", "last")
		h.Kill()
		losses["an empty segment"](h.disk)
		h.start()

		time.Sleep(59 * time.Second)
		doubt := h.Node.Status().Doubt
		time.Sleep(2 * time.Second)
		if later := h.Node.Status().Doubt; doubt == nil || later != nil {
			t.Fatalf("got the doubt %+v before the lease ended, and %+v after it", doubt, later)
		}
		records := h.Node.History(replication.HistoryQuery{Limit: 10}).Records
		if len(records) != 1 || records[0].Cause != doubt.Cause {
			t.Errorf("got the records %+v, want the doubt", records)
		}
	})
}
