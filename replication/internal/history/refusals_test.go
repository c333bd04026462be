package history_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// fullGateway returns a client whose tries find the key "reports" held.
func (s stage) fullGateway() *hosttest.AsyncCaller {
	s.client("ann").Send("A 86400 0 reports").Take()
	pass(2 * time.Second)
	return s.client("gateway")
}

func tryFor(gateway *hosttest.AsyncCaller, customer int) {
	gateway.Send(fmt.Sprintf("A+note=customer-%d. 60 try reports", customer)).Take()
}

func (s stage) expectRefusals(wantRecords, wantCounted int) {
	s.t.Helper()
	records, counted := s.Node.History(replication.HistoryQuery{Events: []string{"skipped"}, Limit: 9999}).Records, 0
	for _, r := range records {
		counted += r.Similar()
	}
	if len(records) != wantRecords || counted != wantCounted {
		s.t.Errorf("got %d records that count %d more refusals, want %d and %d", len(records), counted, wantRecords, wantCounted)
	}
}

func TestSearchFindsEachRefusedCustomerBesideClientsThatTryInALoop(t *testing.T) {
	onStage(t, func(s stage) {
		gateway := s.fullGateway()
		for customer := range 30 {
			for range 10 {
				tryFor(gateway, customer)
				gateway.Send("A 60 try reports").Take()
			}
		}

		for customer := range 30 {
			if page := s.Node.History(replication.HistoryQuery{Note: fmt.Sprintf("customer-%d.", customer), Limit: 9}); len(page.Records) == 0 {
				s.t.Errorf("the search misses customer %d", customer)
			}
		}
		s.expectRefusals(30+5, 600-35)

		pass(time.Minute) // The notes are new again.
		for customer := range 30 {
			tryFor(gateway, customer)
		}
		s.expectRefusals(35+30, 600-35)
	})
}

func TestFloodOfRefusalsWithNewNotesIsLimitedAndLeavesTheIncidents(t *testing.T) {
	onStage(t, func(s stage) {
		gateway := s.fullGateway()
		s.run(gateway, 0, "R+final+outcome=1 %d job")
		s.client("bob").Send("A#1 60 2 reports")
		pass(3 * time.Second)

		for customer := range 1020 {
			tryFor(gateway, customer)
		}
		s.expectRefusals(1000, 20)

		s.Options.MaxHistory = 64 << 10
		s.Reload()
		for customer := range 600 {
			pass(time.Second / 2)
			tryFor(gateway, 2000+customer)
		}
		page := s.Node.History(replication.HistoryQuery{Events: []string{"run", "wait"}, Limit: 9})
		if len(page.Records) != 2 || page.ThinnedUntil.IsZero() {
			s.t.Errorf("got %+v, want the failed run and the wait in a full history", page)
		}
	})
}

// refuseBriefly lets a request hold a key for 900 ms, and sends the acquires halfway through.
func (s stage) refuseBriefly(gateway *hosttest.AsyncCaller, key string, acquires ...string) {
	gateway.Send("A 60 0 " + key).Take()
	pass(450 * time.Millisecond)
	for _, acquire := range acquires {
		gateway.Send(acquire).Take()
	}
	pass(450 * time.Millisecond)
	s.release(gateway, key)
}

// expectIncidents compares the keys and notes of the folded records that are not routine, newest first.
func (s stage) expectIncidents(want ...string) {
	s.t.Helper()
	var got []string
	for _, r := range s.Node.History(replication.HistoryQuery{Routine: new(false), Fold: true, Limit: 20}).Records {
		got = append(got, strings.TrimSpace(r.Key+" "+r.Who.Note))
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("got the incidents %q, want %q", got, want)
	}
}

func TestShortRefusalIsRecordedOnlyWithANoteAndIsNotLogged(t *testing.T) {
	onStage(t, func(s stage) {
		s.refuseBriefly(s.client("gateway"), "k",
			"A+note=tried 60 try k", "A#1+note=waited 60 0.2 k",
			"A 60 try k", "A#2 60 0.2 k",
			"A#3+note=probe+queue=0 60 0.001 k")

		s.expect("skipped k gateway 0s, gateway 450ms held", "wait timed-out k gateway 200ms, gateway 650ms held")
		s.expectIncidents()
		s.expectLogged("try-skipped", 0)
		s.expectLogged("wait-timed-out", 0)
	})
}

func TestRefusalWithANoteIsAnIncidentFromOneSecondOn(t *testing.T) {
	onStage(t, func(s stage) {
		s.Options.LongWait = time.Hour // It decides only what is recorded without a note.
		s.Reload()
		gateway := s.client("gateway")
		gateway.Send("A 60/2 0 k").Take()
		pass(time.Second - time.Millisecond)
		gateway.Send("A 60/2 0 k").Take()
		gateway.Send("A+note=early 60/2 try k").Take()
		pass(time.Millisecond)
		gateway.Send("A+note=late 60/2 try k").Take()
		gateway.Send("A#1+note=short 60/2 0.999 k")
		gateway.Send("A#2+note=long 60/2 1 k")
		pass(2 * time.Second)

		s.expectIncidents("k long", "k late")
	})
}

func TestRefusedCustomersDoNotHideAnotherTeamsIncident(t *testing.T) {
	onStage(t, func(s stage) {
		s.run(s.client("billing"), 0, "R+final+outcome=1 %d job")
		gateway := s.client("gateway")
		for customer := range 150 {
			key := fmt.Sprint("customer/", customer)
			s.refuseBriefly(gateway, key, fmt.Sprintf("A+note=%d 60 try %s", customer, key))
		}

		s.expectRefusals(150, 0)
		s.expectIncidents("job")
		if page := s.Node.History(replication.HistoryQuery{Fold: true, Limit: 20}); page.More || page.Records[len(page.Records)-1].Key != "job" {
			s.t.Errorf("got %d rows, want one page that ends with the failed job", len(page.Records))
		}
	})
}

func TestShortRefusalDoesNotStandForAnIncidentOnItsKey(t *testing.T) {
	onStage(t, func(s stage) {
		gateway := s.fullGateway()
		tryFor(gateway, 1)
		s.release(gateway, "reports")
		s.refuseBriefly(gateway, "reports", "A+note=customer-1. 60 try reports")

		if page := s.Node.History(replication.HistoryQuery{Events: []string{"skipped"}, Fold: true, Limit: 20}); len(page.Records) != 2 {
			s.t.Errorf("got %d rows, want one for the incident and one for the short refusal", len(page.Records))
		}
	})
}

func TestFloodOfShortRefusalsIsLimitedAndLeavesRoomForAnIncidentOnItsKey(t *testing.T) {
	onStage(t, func(s stage) {
		gateway := s.client("gateway")
		gateway.Send("A 60 0 reports").Take()
		for customer := range 1020 {
			tryFor(gateway, customer)
		}
		s.expectRefusals(1000, 20)

		pass(2 * time.Second)
		s.client("cron").Send("A 60 try reports").Take()
		s.expectIncidents("reports")
	})
}

func TestShortRefusalsDoNotMakeTheIncidentsOfTheirKeyFrequent(t *testing.T) {
	onStage(t, func(s stage) {
		s.Options.MaxHistory = 64 << 10
		s.Reload()
		gateway := s.client("gateway")
		refuse := func(from, until int) {
			for customer := from; customer < until; customer++ {
				tryFor(gateway, customer)
			}
		}
		gateway.Send("A 60 0 reports").Take()
		refuse(0, 300)
		pass(2 * time.Second)
		gateway.Send("A 60 try reports").Take()
		s.release(gateway, "reports")
		gateway.Send("A 60 0 reports").Take()
		refuse(300, 600)

		s.expectIncidents("reports")
	})
}

func TestRefusalByAPoolNamesItsHoldersAndIsAnIncidentIfOneIsOld(t *testing.T) {
	onStage(t, func(s stage) {
		const tryPool = "L 1 gpu/0\nL 1 gpu/1\nA#%d%s 60 try -"
		gateway := s.client("gateway")
		s.client("ann").Send("A 60 0 gpu/0").Take()
		pass(500 * time.Millisecond)
		s.client("bob").Send("A 60 0 gpu/1").Take()
		pass(100 * time.Millisecond)
		gateway.Send(fmt.Sprintf(tryPool, 1, "+note=early")).Take()
		pass(500 * time.Millisecond)
		gateway.Send(fmt.Sprintf(tryPool, 2, "+note=late")).Take()
		gateway.Send(fmt.Sprintf(tryPool, 3, "")).Take()
		pass(2 * time.Second)

		var got []string
		for _, r := range s.records() {
			for _, h := range r.PoolHolders {
				got = append(got, fmt.Sprint(r.Who.Note, ": ", nameOf(h.Who.Client), " ", h.For))
			}
		}
		if want := []string{"early: ann 600ms", "early: bob 100ms", "late: ann 1.1s", "late: bob 600ms"}; !slices.Equal(got, want) {
			s.t.Errorf("got %q, want %q", got, want)
		}
		s.expectIncidents("gpu/{0..1} late")
	})
}
