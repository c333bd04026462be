package store_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// The disk keeps a random part of the unsynced sectors, while segments grow and are compacted.
func TestPowerLossTakesOnlyLeasesThatTheWaitCovers(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		hosttest.Bubble(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			h := newJournalHost(t, replication.JournalOn)
			h.small = 8 << 10
			c := h.start().Connect()
			tokens, leases := map[string]string{}, map[string]time.Duration{}
			hadLong := false
			for step := range 300 {
				key := fmt.Sprint(strings.Repeat("k", 200), random.IntN(20))
				seconds := 1 + random.IntN(1+step/5)
				if random.IntN(15) == 0 {
					seconds = 600
				}
				leases[key] = time.Duration(seconds) * time.Second
				switch {
				case tokens[key] == "":
					tokens[key] = c.Acquire(fmt.Sprint(seconds), key)
				case random.IntN(2) == 0:
					c.Call(fmt.Sprint("K ", tokens[key], " ", seconds, " ", key))
				default:
					c.Call("R " + tokens[key] + " " + key)
					tokens[key], leases[key] = "", 0
				}
				hadLong = hadLong || leases[key] > time.Minute
				if step%10 == 0 {
					next := h.image().host(t)
					next.disk.LosePower(func() bool { return random.IntN(2) == 0 })
					next.reboots++
					next.start().expectCovered(leases, hadLong)
					next.Kill()
				}
			}
		})
	}
}

func (h *journalHost) expectCovered(leases map[string]time.Duration, hadLong bool) {
	h.TB.Helper()
	doubt, locks := h.Node.Status().Doubt, locksOf(h.Node)
	if !doubt.Waits() || doubt.Wait > time.Minute || (hadLong && h.Warned("journal-damaged")) {
		h.TB.Fatalf("got the doubt %+v, want a short wait", doubt)
	}
	for key, lease := range leases {
		if got := locks[key].Lease; got != lease && max(got, lease) > doubt.Wait {
			h.TB.Fatalf("got a lease of %s for one of %s, and a wait of %s", got, lease, doubt.Wait)
		}
	}
}

func TestPowerLossCostsAWaitForTheShortLeasesAndKeepsAReservation(t *testing.T) {
	t.Parallel()
	for want, reserves := range map[time.Duration]bool{30 * time.Second: false, time.Minute: true} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn).start()
			if reserves {
				h.Connect().Acquire("86400", "staging")
			}
			token := h.Connect().Acquire("30", "last")

			next := h.afterPowerLoss()
			time.Sleep(want - 5*time.Second)
			next.expectNoGrant()
			next.Connect().Expect("K "+token+" 30 last", "E K not-ready last")
			time.Sleep(5 * time.Second)
			next.Connect().Acquire("30", "last")
			if _, kept := locksOf(next.Node)["staging"]; kept != reserves || next.Node.Status().Doubt != nil {
				t.Errorf("got the locks %v and the doubt %+v", locksOf(next.Node), next.Node.Status().Doubt)
			}
		})
	}
}

func TestPowerLossCostsNoWaitIfNothingWasGranted(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		newJournalHost(t, replication.JournalOn).start().afterPowerLoss().Connect().Acquire("30", "k")
	})
}

func TestEveryAnsweredChangeOfALongLeaseSurvivesAPowerLoss(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(h *journalHost, c *nodetest.Caller, token string)
		want   time.Duration
	}{
		"a grant":     {func(*journalHost, *nodetest.Caller, string) {}, 10 * time.Minute},
		"a renewal":   {func(_ *journalHost, c *nodetest.Caller, token string) { c.Call("K " + token + " 500 k") }, 500 * time.Second},
		"a reduction": {func(_ *journalHost, c *nodetest.Caller, token string) { c.Call("K " + token + " 30 k") }, 30 * time.Second},
		"a release":   {func(_ *journalHost, c *nodetest.Caller, token string) { c.Call("R " + token + " k") }, 0},
		"a cancel":    {func(_ *journalHost, c *nodetest.Caller, _ string) { c.Call("C 1 k") }, 0},
		"a forced release": {func(h *journalHost, _ *nodetest.Caller, token string) {
			if _, err := h.Node.ForceRelease("k", nodetest.ParseToken(h.TB, token)); err != nil {
				h.TB.Error(err)
			}
		}, 0},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn).start()
			caller := h.ConnectAs("")
			c.change(h, caller, strings.Fields(caller.Call("A#1 600 try k"))[1])
			if got := locksOf(h.afterPowerLoss().Node)["k"].Lease; got != c.want {
				t.Errorf("got a lease of %s, want %s", got, c.want)
			}
		})
	}
}

func TestLongLeaseOfAWaiterOrAPoolSurvivesAPowerLoss(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		holder, waiter := h.Connect(), h.ConnectAs("")
		token := holder.Acquire("30", "k")
		waiter.Send("A 600 0 k")
		h.AwaitWaiters(1)
		holder.Send("R " + token + " k")
		waiter.Receive()
		if got := locksOf(h.afterPowerLoss().Node)["k"].Lease; got != 10*time.Minute {
			t.Errorf("got a lease of %s, want the waiter's", got)
		}

		waiter.Send("L 1 gpu/0", "A#1 600 try -")
		waiter.Receive()
		expectKeys(t, h.afterPowerLoss().Node, "gpu/0", "k")
	})
}

// blockSyncs makes each sync of a segment wait until the test ends, or calls resume.
func (h *journalHost) blockSyncs() (blocked func() bool, resume func()) {
	var began atomic.Bool
	resumed := make(chan struct{})
	h.disk.Before(func(op, name string) {
		if op == "sync" && strings.HasPrefix(name, "segment") {
			began.Store(true)
			<-resumed
		}
	})
	return began.Load, func() { close(resumed) }
}

func TestShortLeaseIsAnsweredWhileALongOneWaitsForItsSync(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalOn)
	h.Options.FailureTimeout = time.Hour
	h.start().Connect().Acquire("600", "first")

	blocked, resume := h.blockSyncs()
	long, short := h.ConnectAsync(), h.Connect()
	long.Write("A 600 try long\n")
	poll.Until(t, "the sync begins", blocked)
	short.Call("R " + short.Acquire("30", "short") + " short")
	if reply, answered := long.Next(); answered {
		t.Errorf("got %q before the sync had ended", reply)
	}

	resume()
	poll.Until(t, "the long lease is granted", func() bool {
		_, answered := long.Next()
		return answered
	})
}

func TestSyncThatHangsStallsTheNode(t *testing.T) {
	t.Parallel()
	h := newJournalHost(t, replication.JournalOn)
	h.Options.FailureTimeout = time.Hour
	h.start().Connect().Acquire("600", "first")
	blocked, resume := h.blockSyncs()
	defer resume()
	h.Connect().Send("A 600 try long")
	poll.Until(t, "the sync begins", blocked)

	h.Options.FailureTimeout, h.Options.Heartbeat = 100*time.Millisecond, 20*time.Millisecond
	h.Reload()
	poll.Until(t, "the node stalls", func() bool {
		h.Node.Parts().Store.Journal.Housekeep()
		return h.Node.Status().Journal.Stalled
	})
}

func TestFailedSyncOfALongLeaseMakesTheNextStartWaitForThatLease(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.disk.Before(func(op, name string) {
			h.disk.FailWrites(nil)
			if op == "sync" && strings.HasPrefix(name, "segment") {
				h.disk.FailWrites(memstorage.ErrBroken)
			}
		})
		h.Connect().Acquire("600", "k")
		if doubt := h.afterPowerLoss().Node.Status().Doubt; doubt == nil || doubt.Wait != 10*time.Minute {
			t.Errorf("got the doubt %+v, want a wait for the lease", doubt)
		}
	})
}

// editManifest replaces a part of the manifest's text.
func (h *journalHost) editManifest(pattern, replacement string) {
	h.TB.Helper()
	slots, text, err := journal.ReadSlots(h.disk, "manifest")
	if err != nil || !regexp.MustCompile(pattern).Match(text) {
		h.TB.Fatalf("got the manifest %s, %v, want %s in it", text, err, pattern)
	}
	if err := slots.Write(regexp.MustCompile(pattern).ReplaceAll(text, []byte(replacement))); err != nil {
		h.TB.Fatal(err)
	}
}

func TestKillOnASystemWithoutABootIDCountsAsAPowerLoss(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.Connect().Acquire("30", "last")
		next := h.image().host(t)
		next.editManifest(`"Boot":1,`, "")
		next.start().expectNoGrant()
	})
}

func TestSecondPowerLossDuringTheWaitBeginsItAgain(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.Connect().Acquire("30", "last")
		h = h.afterPowerLoss()
		synctest.Wait()
		if doubt := h.afterPowerLoss().Node.Status().Doubt; doubt == nil || doubt.Wait != 30*time.Second {
			t.Errorf("got the doubt %+v, want a wait for the lost lease", doubt)
		}
	})
}

func TestGapInTheJournalIsDamageUnlessTheMachineWentDown(t *testing.T) {
	t.Parallel()
	for reboots, want := range []time.Duration{time.Hour, time.Minute} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn).start()
			c := h.Connect()
			c.Acquire("3600", "long")
			earlier := h.disk.Files()["segment-0"][:journal.SectorSize]
			c.Acquire("30", strings.Repeat("a", 1000))
			c.Acquire("30", strings.Repeat("b", 1000))

			next := h.image().host(t)
			next.disk.Put("segment-0", append(earlier, next.disk.Files()["segment-0"][journal.SectorSize:]...))
			next.reboots = uint64(reboots)
			doubt := next.start().Node.Status().Doubt
			if !doubt.Waits() || doubt.Wait != want || next.Warned("journal-damaged") != (reboots == 0) {
				t.Errorf("after %d reboots: got the doubt %+v, want a wait of %s", reboots, doubt, want)
			}
		})
	}
}
