package history_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
)

func TestSkipAfterAFinishedRunSaysSo(t *testing.T) {
	onStage(t, func(s stage) {
		ann, bob := s.client("ann"), s.client("bob")
		ann.Send("A 300 try k").Take()
		pass(2 * time.Second)
		bob.Send("A 300 try k").Take()
		ann.Send(fmt.Sprintf("K+final %d 280 k", s.token("k")))
		pass(time.Second)
		bob.Send("A 300 try k").Take()
		s.expect("skipped k bob 0s, ann 2s held", "run k ann 2s", "skipped already-ran k bob 0s, ann 3s kept")
	})
}

func TestEndedDeadlockIsRememberedOnceForEachKey(t *testing.T) {
	onStage(t, func(s stage) {
		ann, bob := s.client("ann"), s.client("bob")
		ann.Send("A 60 0 a").Take()
		bob.Send("A 60 0 b").Take()
		ann.Send("A#1 60 20 b")
		bob.Send("A#1 60 20 a")
		pass(30 * time.Second)
		var got []string
		for _, r := range s.Node.History(replication.HistoryQuery{Events: []string{"deadlock"}, Limit: 9}).Records {
			got = append(got, nameOf(r.Who.Client)+" "+r.Key+" "+nameOf(r.Holders[0].Who.Client))
		}
		if slices.Sort(got); !slices.Equal(got, []string{"ann b bob", "bob a ann"}) {
			t.Errorf("got %q, want both waits of the circle", got)
		}
		for keys, want := range map[string]int{"a": 0, "ab": 2} {
			may := func(key []byte) bool { return strings.Contains(keys, string(key)) }
			if page := s.Node.History(replication.HistoryQuery{Events: []string{"deadlock"}, May: may, Limit: 9}); len(page.Records) != want {
				t.Errorf("with rights to %s: got %d records, want %d", keys, len(page.Records), want)
			}
		}
	})
}

func TestReaderNamesTheWaiterThatItQueuedBehind(t *testing.T) {
	onStage(t, func(s stage) {
		s.client("holder").Send("A 60/* 0 k", "A 5 0 other").Take()
		s.client("writer").Send("A#1 60 4 k", "A#2 60 4 other")
		pass(time.Second)
		s.client("try").Send("A 60/* try k").Take()
		s.client("hasty").Send("A#1 60/* 2 k")
		s.client("patient").Send("A#1 60/* 0 k")
		s.client("unlucky").Send("A#1 60/* 2 other", "A#2 60/* 0 other")
		pass(10 * time.Second)
		var got []string
		for _, r := range s.records() {
			if r.Behind != nil {
				got = append(got, nameOf(r.Who.Client)+" "+nameOf(r.Behind.Client))
			}
		}
		if want := []string{"try writer", "hasty writer", "patient writer"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestEveryHoldOfAMonitoredKeyIsOneRun(t *testing.T) {
	onStage(t, func(s stage) {
		s.Options.Monitor = &replication.Monitor{"k": time.Hour}
		s.Reload()
		ann := s.client("ann")
		for _, length := range []time.Duration{0, 100 * time.Millisecond, time.Minute} {
			ann.Send("A 300 try k", "A 300 try other").Take()
			pass(length)
			s.release(ann, "k")
			s.release(ann, "other")
			pass(2 * time.Second)
		}
		ann.Send("A 300 try k").Take()
		ann.Send(fmt.Sprintf("K+final %d 0.01 k", s.token("k")))
		pass(2 * time.Second)
		s.expect("run k ann 0s", "run k ann 100ms", "run k ann 1m0s", "run k ann 0s")
		if r := s.records(); r[1].From().Sub(r[0].Until) != 2*time.Second {
			t.Errorf("the brief run is dated %s, want two seconds before %s", r[0].Until, r[1].From())
		}
	})
}
