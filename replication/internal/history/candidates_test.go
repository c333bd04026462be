package history_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/campaign"
	"github.com/caddylock/caddylock/replication"
)

// candidacy is the lease and the wait of a candidate's acquire.
var candidacy = fmt.Sprintf("600 %.0f", campaign.Wait.Seconds())

func TestWaitOfACandidateDoesNotRankHoweverItEnds(t *testing.T) {
	const pool = "L 1 shard/0\nL 1 shard/1\n"
	acquire, ofPool := "A#1 "+candidacy+" leader", pool+"A#1 "+candidacy+" -"
	withOffer := "A#1+offer " + candidacy + " leader"

	for name, c := range map[string]struct {
		request string
		// frees is the key that its holder releases. last is what the candidate sends then, or "" to hang up.
		frees, last, want string
	}{
		"grant":                {acquire, "leader", "P", "granted"},
		"grant after an offer": {withOffer, "leader", withOffer, "granted"},
		"cancel":               {acquire, "", "C 1 leader", "cancelled"},
		"hang-up":              {acquire, "", "", "cancelled"},
		"grant of a pool":      {ofPool, "shard/1", ofPool, "granted"},
		"cancel of a pool":     {ofPool, "", pool + "C#2 1 -", "cancelled"},
		"hang-up at a pool":    {ofPool, "", "", "cancelled"},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, func(s stage) {
				holder, standby := s.client("holder"), s.client("standby")
				holder.Send("A 600 0 leader", "A 600 0 shard/0", "A 600 0 shard/1", "A 600 0 order").Take()
				standby.Send(c.request)
				s.client("customer").Send("A#1 60 2 order")
				pass(time.Minute)

				if c.frees != "" {
					s.release(holder, c.frees)
				}
				if c.last == "" {
					standby.HangUp()
				} else {
					standby.Send(c.last)
				}
				pass(time.Minute)

				isStandbysWait := func(r *replication.Record) bool {
					return nameOf(r.Who.Client) == "standby" && r.Kind.Outcome() == c.want
				}
				if !slices.ContainsFunc(s.records(), isStandbysWait) {
					s.t.Errorf("found no record of a %s wait", c.want)
				}
				hour, day := s.Node.MostContended(10, nil)
				if len(hour) != 1 || len(day) != 1 || hour[0].Key != "order" {
					s.t.Errorf("got %d and %d keys, want only the customer's", len(hour), len(day))
				}
			})
		})
	}
}

func TestWaitBesideAStandbyIsNoDeadlock(t *testing.T) {
	onStage(t, func(s stage) {
		blue, green := s.client("blue"), s.client("green")
		blue.Send("A 600 0 scheduler").Take()
		green.Send("A 600 0 mailer", "A 600 0 order").Take()
		blue.Send("A#1 "+candidacy+" mailer", "A#2 60 20 order")
		green.Send("A#1 " + candidacy + " scheduler")
		pass(15 * time.Second)

		if got := s.Node.Stats().Deadlocks; len(got) > 0 {
			s.t.Errorf("got the deadlocks %+v", got)
		}
		pass(15 * time.Second)
		s.expect("wait timed-out order blue 20s, green 20s held")
	})
}
