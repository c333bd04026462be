package history_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// stage is a node in virtual time, with clients that have names.
type stage struct {
	*hosttest.Host
	t *testing.T
}

func newStage(t *testing.T) stage {
	h := hosttest.NewHost(t)
	h.Options.ClientTimeout, h.Audit = 24*time.Hour, h.Log
	h.Start()
	return stage{h, t}
}

func onStage(t *testing.T, play func(s stage)) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) { play(newStage(t)) })
}

func (s stage) client(name string) *hosttest.AsyncCaller {
	c := s.ConnectAsync()
	c.Send("H " + wire.ClientID(name, "web1", strings.Repeat("x", 22)) + " 1").Take()
	return c
}

func pass(d time.Duration) {
	synctest.Wait()
	time.Sleep(d)
	synctest.Wait()
}

func (s stage) token(key string) uint64 {
	synctest.Wait()
	lock, _, _ := s.Node.Lock(key)
	return lock.Token
}

func (s stage) release(c *hosttest.AsyncCaller, key string) {
	c.Send(fmt.Sprintf("R %d %s", s.token(key), key)).Take()
}

func nameOf(client string) string { return strings.TrimSuffix(wire.ClientName(client), "@web1") }

func describe(r *replication.Record) string {
	text := fmt.Sprintf("%s %s %s %s", strings.TrimSpace(r.Kind.Event()+" "+r.Kind.Outcome()), r.Key, nameOf(r.Who.Client), r.For)
	for _, h := range r.Holders {
		text += fmt.Sprintf(", %s %s %s", nameOf(h.Who.Client), h.For, h.End)
	}
	if more := r.HolderCount - len(r.Holders); more != 0 {
		text += fmt.Sprintf(", %d more", more)
	}
	return text
}

// records leaves out the doubts, because the node has no journal and reports one after every kill.
func (s stage) records() []*replication.Record {
	synctest.Wait()
	records := s.Node.History(replication.HistoryQuery{Limit: 1000}).Records
	records = slices.DeleteFunc(records, func(r *replication.Record) bool { return r.Kind.Event() == "doubt" })
	slices.Reverse(records)
	return records
}

func (s stage) expect(want ...string) {
	s.t.Helper()
	var got []string
	for _, r := range s.records() {
		got = append(got, describe(r))
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("got the records\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (s stage) expectLogged(event string, want int) {
	s.t.Helper()
	if err := s.Node.AwaitAudit(s.t.Context()); err != nil || s.Logged(event) != want {
		s.t.Errorf("got %d lines of %s (%v), want %d", s.Logged(event), event, err, want)
	}
}

func TestEveryEndOfALongWaitIsRecordedWithItsHolder(t *testing.T) {
	onStage(t, func(s stage) {
		ann, cat, dan := s.client("ann"), s.client("cat"), s.client("dan")
		ann.Send("A 60 0 k").Take()
		s.client("bob").Send("A#1 60 2 k")
		s.client("brief").Send("A#1 60 0.9 k")
		cat.Send("A#7 60 0 k")
		dan.Send("A#1 60 0 k")
		s.client("eve").Send("A#1 60 0 k")
		pass(3 * time.Second)
		cat.Send("C 7 k")
		pass(time.Second)
		dan.HangUp()
		pass(6 * time.Second)
		s.release(ann, "k")
		s.expect("wait timed-out k bob 2s, ann 2s held", "wait cancelled k cat 3s, ann 3s held",
			"wait cancelled k dan 4s, ann 4s held", "wait granted k eve 10s, ann 10s released")
		if records := s.records(); !records[2].From().Equal(records[0].From()) {
			t.Errorf("the disconnected waiter began at %s, want %s", records[2].From(), records[0].From())
		}
		s.expectLogged("long-wait", 3)
		s.expectLogged("wait-timed-out", 1)
		s.expectLogged("timed-out", 2)
		if s.Logs.FilterField(zap.String("event", "wait-timed-out")).FilterFieldKey("held_by").Len() != 1 {
			t.Error("the log line names no holder")
		}
	})
}

func TestLocksWithoutALongWaitLeaveNoRecord(t *testing.T) {
	onStage(t, func(s stage) {
		ann, bob := s.client("ann"), s.client("bob")
		ann.Send("A 7200 0 k").Take()
		bob.Send("A 60 try k")
		pass(time.Hour)
		bob.Send("A#1 60 0 k")
		pass(999 * time.Millisecond)
		s.release(ann, "k")
		s.release(bob, "k")
		gone := s.client("gone") // Its grace period is no wait.
		ann.Send("A 60 0 k").Take()
		gone.Send("A#1 60 0 k")
		pass(100 * time.Millisecond)
		gone.HangUp()
		pass(10 * time.Second)
		s.expect()
		s.expectLogged("timed-out", 0)
	})
}

func TestWaitNamesHoldersThatChangedAndHaveLongGone(t *testing.T) {
	onStage(t, func(s stage) {
		ann, bob, cat := s.client("ann"), s.client("bob"), s.client("cat")
		ann.Send("A 60 0 k").Take()
		bob.Send("A#1 0.3 0 k").Take()
		cat.Send("A#1 9000 0 k").Take()
		s.client("dan").Send("A#1 60 0 k")
		pass(200 * time.Millisecond)
		s.release(ann, "k")
		pass(2*time.Hour + 300*time.Millisecond)
		if _, err := s.Node.ForceReleaseFor("k", s.token("k"), replication.Requester{User: "olga"}); err != nil {
			t.Fatal(err)
		}
		s.expect("expired k bob 300ms", "forced k cat 2h0m0s",
			"wait granted k dan 2h0m0.5s, ann 200ms released, bob 300ms expired, cat 2h0m0s forced")
		if r := s.records(); r[0].Waiters != 2 || r[1].By != "olga" {
			t.Errorf("got %d waiters and the operator %q, want 2 and olga", r[0].Waiters, r[1].By)
		}
	})
}

func TestWaitBehindManyHoldersNamesTheLongest(t *testing.T) {
	onStage(t, func(s stage) {
		s.client("first").Send("A 0.1 0 k").Take()
		s.client("slow").Send("A#1 30 0 k").Take()
		s.client("quick").Send(hosttest.Times(50, "A 0.1 0 k")...).Take()
		s.client("last").Send("A#1 60 0 k")
		pass(40 * time.Second)
		r := s.Node.History(replication.HistoryQuery{Limit: 1}).Records[0]
		if got := describe(r); !strings.Contains(got, "last 35.1s") || !strings.Contains(got, "slow 30s expired") || r.HolderCount != 52 {
			t.Errorf("got %q, want slow among 52 holders", got)
		}
	})
}

func TestQuickHandoversAreNamedToTheWaiterBehindThem(t *testing.T) {
	onStage(t, func(s stage) {
		quick := s.client("quick")
		quick.Send(hosttest.Times(30, "A 60 0 k")...).Take()
		s.client("last").Send("A#1 60 0 k")
		for range 30 {
			pass(40 * time.Millisecond)
			s.release(quick, "k")
		}
		// The first hold ends before any wait has lasted 50 ms.
		want := "wait granted k last 1.2s" + strings.Repeat(", quick 40ms released", 8) + ", 21 more"
		if records := s.records(); len(records) != 6 || describe(records[5]) != want {
			t.Errorf("got %d records, the last %q; want 6 and %q", len(records), describe(records[len(records)-1]), want)
		}
	})
}

func TestWriterNamesTheReadersThatItWaitedFor(t *testing.T) {
	onStage(t, func(s stage) {
		ann, bob := s.client("ann"), s.client("bob")
		ann.Send("A 60/* 0 k").Take()
		first := s.token("k")
		bob.Send("A 60/* 0 k").Take()
		s.client("crowd").Send(hosttest.Times(20, "A 60/* 0 many")...).Take()
		s.client("writer").Send("A#1 60 0 k", "A#2 60 4 many")
		pass(time.Second)
		ann.Send(fmt.Sprintf("R %d k", first))
		pass(2 * time.Second)
		s.release(bob, "k")
		pass(time.Second)
		s.expect("wait granted k writer 3s, ann 1s released, bob 3s released",
			"wait timed-out many writer 4s"+strings.Repeat(", crowd 4s held", 8)+", 12 more")
	})
}

func TestEveryReaderNamesTheWriterThatItWaitedFor(t *testing.T) {
	onStage(t, func(s stage) {
		s.client("writer").Send("A 2 0 k").Take()
		s.client("reader").Send("A 60/* 0 k", "A 60/* 0 k")
		pass(2 * time.Second)
		s.expect("expired k writer 2s", "wait granted k reader 2s, writer 2s expired", "wait granted k reader 2s, writer 2s expired")
	})
}

func TestTimeoutAtTheInstantOfAnExpiryNamesTheHolder(t *testing.T) {
	onStage(t, func(s stage) {
		ann := s.client("ann")
		ann.Send("A 60 0 k").Take()
		s.client("bob").Send("A#1 60 5 k").Take()
		ann.Send(fmt.Sprintf("K %d 5 k", s.token("k")))
		pass(5 * time.Second)
		s.expect("wait timed-out k bob 5s, ann 5s expired", "expired k ann 5s")
		s.expectLogged("lease-lapsed", 1)
	})
}

func TestRunsAndSkippedRunsAreRecordedOnce(t *testing.T) {
	onStage(t, func(s stage) {
		ann := s.client("ann")
		ann.Send("A 300 try short", "A 9000 try stuck").Take()
		pass(20 * time.Second)
		final := fmt.Sprintf("K+final %d 280 short", s.token("short"))
		ann.Send(final, final)
		pass(time.Hour)
		s.client("bob").Send("A 300 try stuck").Take()
		ann.Send(fmt.Sprintf("R+final %d stuck", s.token("stuck")))
		s.expect("run short ann 20s", "skipped stuck bob 0s, ann 1h0m20s held", "run stuck ann 1h0m20s")
		if r := s.records()[0]; r.Machine() != "web1" || r.KeptFor != 280*time.Second {
			t.Errorf("got a run on %q that was kept for %s, want web1 and 280s", r.Machine(), r.KeptFor)
		}
		s.expectLogged("job-ran", 2)
		s.expectLogged("try-skipped", 1)
	})
}

func TestFloodOfTimeoutsOnOneKeyIsCountedButHidesNoLongerWait(t *testing.T) {
	onStage(t, func(s stage) {
		s.client("ann").Send("A 60 0 k").Take()
		s.client("patient").Send("A#1 60 30 k")
		s.client("flood").Send(hosttest.Times(1000, "A 60 1 k")...)
		pass(30 * time.Second)
		records := s.records()
		if len(records) != 101 || records[99].Similar() != 900 || describe(records[100]) != "wait timed-out k patient 30s, ann 30s held" {
			t.Errorf("got %d records, want 100 with 900 similar ones, and the patient waiter", len(records))
		}
		s.expectLogged("wait-timed-out", 10)
		s.expectLogged("timed-out", 1001)
	})
}

func TestReloadChangesLongWaitAndMemory(t *testing.T) {
	onStage(t, func(s stage) {
		s.Options.LongWait = 10 * time.Millisecond
		s.Reload()
		s.client("ann").Send("A 60 0 k").Take()
		s.client("bob").Send("A#1 60 0.01 k")
		pass(time.Second)
		s.expect("wait timed-out k bob 10ms, ann 10ms held")
		s.Options.MaxHistory = 1
		s.Reload()
		if page := s.Node.History(replication.HistoryQuery{Limit: 1}); len(page.Records) > 0 || page.Bytes > 0 || page.ThinnedUntil.IsZero() {
			t.Errorf("got %+v, want an empty page that admits the loss", page)
		}
	})
}

func TestContentionAndLoadCoverTheHourAndTheDay(t *testing.T) {
	onStage(t, func(s stage) {
		ann, bob := s.client("ann"), s.client("bob")
		ann.Send("A 10 0 night").Take()
		bob.Send("A#1 1 0 night", "A#2 1 4 night")
		pass(2 * time.Hour)
		ann.Send("A 0.02 0 recent").Take()
		bob.Send("A#3 1 0 recent")
		pass(time.Second)
		ranking := func() string {
			var text strings.Builder
			hour, day := s.Node.MostContended(10, nil)
			for _, c := range append(hour, day...) {
				fmt.Fprintf(&text, "%s %s %d %d; ", c.Key, c.Total, c.Waits, c.TimedOut)
			}
			return text.String()
		}
		if got, want := ranking(), "recent 20ms 1 0; night 14s 2 1; recent 20ms 1 0; "; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		load := s.Node.Load()
		if p := load[0]; len(load) != 120 || !p.Active || p.Rate != 2.0/60 || p.MeanWait != 5 || p.Waiting != 2 || p.LongestWait != 10*time.Second {
			t.Errorf("got %d points, the first %+v", len(load), p)
		}
		if p := load[1]; p.Rate != 0 || p.Waiting != 0 || p.LongestWait != 0 {
			t.Errorf("got %+v for an idle minute", p)
		}
	})
}

func TestRoutineWaitsOfAProxyAreRecordedButNotLogged(t *testing.T) {
	onStage(t, func(s stage) {
		s.client("job").Send("A 3600 0 k").Take()
		proxy := s.ConnectAsync()
		proxy.Send("H " + wire.ClientID("proxy", "web1", wire.WithIndependence(strings.Repeat("x", 22))) + " 1").Take()
		for range 40 { // The log's budget allows a line a minute.
			proxy.Send("A 60 2 k")
			pass(time.Minute)
		}
		s.expectLogged("wait-timed-out", 15)
		proxy.Send("A 60 30 k")
		pass(time.Minute)
		s.expectLogged("wait-timed-out", 16)
		if got := len(s.records()); got != 41 {
			s.t.Errorf("got %d records, want 41", got)
		}
	})
}
