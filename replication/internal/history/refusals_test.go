package history_test

import (
	"fmt"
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
