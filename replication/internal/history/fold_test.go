package history_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
)

func TestRoutineRunsOfManyKeysDoNotHideAFailure(t *testing.T) {
	onStage(t, func(s stage) {
		ann := s.client("ann")
		s.run(ann, 0, "R+final+outcome=1 %d job")
		s.run(ann, 0, "R+final+outcome=ok %d job")
		for i := range 60 {
			key := fmt.Sprint("k", i%20)
			ann.Send("A 60 0 " + key).Take()
			ann.Send(fmt.Sprintf("R+final+outcome=ok %d %s", s.token(key), key)).Take()
		}

		var got []string
		query := replication.HistoryQuery{Fold: true, Limit: 4}
		for range 2 {
			page := s.Node.History(query)
			for _, r := range page.Records {
				got = append(got, fmt.Sprint(r.Key, " ", page.Repeats[r].Count, page.Repeats[r].OtherKeys))
				query.Before = r.Number
			}
		}
		if want := []string{"k19 2 0", "k18 2 0", "k17 2 0", "k16 2 0", "k15 2 0", "k14 45 15", "job 0 0"}; !slices.Equal(got, want) {
			s.t.Errorf("got %q, want %q", got, want)
		}

		if page := s.Node.History(replication.HistoryQuery{Routine: new(false), Limit: 9}); len(page.Records) != 1 || page.Records[0].Outcome != 1 {
			s.t.Errorf("without the routine: got %+v, want only the failure", page)
		}
	})
}

func TestFoldedRowCountsItsOtherClients(t *testing.T) {
	onStage(t, func(s stage) {
		for i, name := range []string{"carol.web1", "ann.web1", "ann.web1", "ann.web2", "bob.web1", "carol.web1"} {
			s.ConnectAsync().Send(fmt.Sprintf("H %s.%022d 1", name, i), "A 1 0 prod").Take()
			pass(10 * time.Second)
		}

		page := s.Node.History(replication.HistoryQuery{Fold: true, Limit: 9})
		if got := page.Repeats[page.Records[0]]; len(page.Records) != 1 || got.Count != 5 || got.OtherClients != 3 {
			s.t.Errorf("got %d rows, the first with %+v; want one with 5 repeats and 3 other clients", len(page.Records), got)
		}
	})
}

func TestExclusiveAndSharedWaitsDoNotFoldTogether(t *testing.T) {
	onStage(t, func(s stage) {
		s.client("ann").Send("A 600 0 k").Take()
		for i, lease := range []string{"60", "60/*", "60/*"} {
			s.client(fmt.Sprint("waiter", i)).Send("A " + lease + " 10 k").Take()
		}
		pass(11 * time.Second)

		if page := s.Node.History(replication.HistoryQuery{Fold: true, Limit: 9}); len(page.Records) != 2 {
			s.t.Errorf("got %d rows, want one for the exclusive wait and one for both shared ones", len(page.Records))
		}
	})
}

func TestLatestNotesKeepTheirRowsAndLeaveRoomForAFailure(t *testing.T) {
	onStage(t, func(s stage) {
		ann := s.client("ann")
		s.run(ann, 0, "R+final+outcome=1 %d job")
		for _, note := range "abcdefgfg" {
			ann.Send(fmt.Sprintf("A+note=%c 60 0 prod", note)).Take()
			s.release(ann, "prod")
			s.run(ann, 0, "R+final+outcome=ok %d job")
		}

		var got []string
		page := s.Node.History(replication.HistoryQuery{Fold: true, Limit: 8})
		for _, r := range page.Records {
			got = append(got, fmt.Sprint(r.Who.Note, r.Outcome.Result(), " ", page.Repeats[r].Count, page.Repeats[r].OtherNotes))
		}
		if want := []string{"ok 8 0", "g 1 0", "f 1 0", "e 0 0", "d 3 3", "failed 0 0"}; !slices.Equal(got, want) {
			s.t.Errorf("got %q, want %q", got, want)
		}
	})
}
