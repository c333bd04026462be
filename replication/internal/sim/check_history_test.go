package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/spans"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// stalledQuorum lets carl wait for anna, for bert, and for a quorum that has lost its majority. The lease of
// another key ends just after that loss.
func stalledQuorum(t *testing.T) *world {
	w := settledQuorum(1, 0)
	for _, h := range w.hosts {
		h.options.ClientTimeout, h.options.ReconnectGrace = time.Hour, time.Minute
		h.reconfigure()
	}
	callers := map[string]*caller{}
	send := func(name, request string) {
		if callers[name] == nil {
			callers[name] = &caller{machine: machine{w: w, name: name, index: w.witness.index, rate: 1}}
		}
		callers[name].dial(w.active())
		w.runFor(stepTime)
		callers[name].send(request)
		w.runFor(stepTime)
	}

	send("anna", "A#1 9 0 jobs/1")
	send("bert", "A#1 60 0 jobs/1")
	send("carl", "A#1 60 0 jobs/1")
	w.runFor(10 * time.Second)
	send("dora", "A#1 0.2 0 jobs/2")
	w.runFor(100 * time.Millisecond)
	w.hosts[1].crash(true)
	w.hosts[2].crash(true)
	w.runFor(20 * time.Second)

	w.heal()
	w.settle("after the outage")
	send("carl", "A#1 60 1 jobs/1")
	w.runFor(2 * time.Second)
	finishScenario(t, w)
	return w
}

func TestHoldsKeepTheirTimesWhileAQuorumStandsStill(t *testing.T) {
	t.Parallel()
	w := stalledQuorum(t)
	got := w.causesOf("carl............")
	if len(got) != 3 || !strings.HasPrefix(got[0], "outage") || got[1] != "holder anna 9s" || !strings.HasPrefix(got[2], "holder bert") {
		t.Errorf("got %q, want the outage, anna for 9s, and bert", got)
	}

	all, _ := w.answers()
	var unconfirmed []string
	for _, a := range all {
		if a.Unconfirmed {
			unconfirmed = append(unconfirmed, fmt.Sprint(a.Event, " ", a.Raw()))
		}
	}
	if !slices.Equal(unconfirmed, []string{"expired jobs/2"}) {
		t.Errorf("got the unconfirmed records %q, want the expiry without a majority", unconfirmed)
	}
}

func TestCheckOfTheHistoryFindsEachKindOfLie(t *testing.T) {
	t.Parallel()
	w := stalledQuorum(t)
	for name, lie := range map[string]func(anna *adminapi.Cause){
		"a missing cause":      func(c *adminapi.Cause) { *c = adminapi.Cause{} },
		"a wrong name":         func(c *adminapi.Cause) { c.Holds[0].Holder.Client = "dora" },
		"a moved hold":         func(c *adminapi.Cause) { c.Holds[0].Until = c.Holds[0].Until.Add(time.Second) },
		"a holder as a waiter": func(c *adminapi.Cause) { c.Reason = adminapi.PartBehind },
		"a false outage": func(c *adminapi.Cause) {
			c.Reason = adminapi.PartOutage
			c.Times[0].Until = c.Times[0].Until.Add(time.Second)
			c.For += adminapi.Seconds(time.Second)
		},
	} {
		all, _ := w.answers()
		a := &all[slices.IndexFunc(all, func(a answer) bool { return a.Outcome == "timed-out" })]
		lie(&a.Causes[1])
		if w.chronicle.check(a, true) == nil {
			t.Errorf("%s passes", name)
		}
	}
}

// Each lie is shorter than roomBlur.
func TestCheckOfTheHistoryFindsBriefBlameOnTheWrongJob(t *testing.T) {
	t.Parallel()
	const brief = 110 * time.Millisecond
	w := stalledQuorum(t)
	all, _ := w.answers()
	truth := all[slices.IndexFunc(all, func(a answer) bool { return a.Outcome == "timed-out" })]
	anna, bert := truth.Causes[1], truth.Causes[2]
	dora := &all[slices.IndexFunc(all, func(a answer) bool { return a.Raw() == "jobs/2" })].Who

	handover := bert.Holds[0].From
	early := bert.Holds[0]
	early.From = handover.Add(-brief)
	blame := func(reason string, who *adminapi.Owner, holds ...adminapi.PastHold) error {
		a := truth
		a.Causes = append(slices.Clone(a.Causes), adminapi.Cause{
			Reason: reason, Who: who, Holds: holds,
			Times: []adminapi.Stretch{{From: early.From, Until: handover}}, For: adminapi.Seconds(brief),
		})
		return w.chronicle.check(&a, true)
	}

	if err := blame(adminapi.PartHeld, anna.Who, anna.Holds...); err != nil {
		t.Errorf("blame on the true holder: %v", err)
	}
	for name, err := range map[string]error{
		"the next holder":                      blame(adminapi.PartHeld, bert.Who, bert.Holds...),
		"the next holder, with a moved hold":   blame(adminapi.PartHeld, bert.Who, early),
		"another job, with the true hold":      blame(adminapi.PartHeld, dora, anna.Holds...),
		"a waiter that was never in the queue": blame(adminapi.PartBehind, dora),
	} {
		if err == nil {
			t.Errorf("blame on %s passes", name)
		}
	}
}

// In each case, anna holds the keys for two seconds, while bert and then carl wait. Carl's record blames a waiter.
func TestCheckOfTheHistoryExcusesBlameOnAWaiterOnlyForAnEvictedHolderOfAPool(t *testing.T) {
	t.Parallel()
	pool, key := shards.Wants{Key: "gpu{0..1}", Take: 1}, shards.Wants{Key: "gpu0"}
	for name, test := range map[string]struct {
		wants   shards.Wants
		evicted bool
		blamed  string
		excused bool
	}{
		"an evicted holder of a pool":          {pool, true, "bert", true},
		"a holder that was not evicted":        {pool, false, "bert", false},
		"an evicted holder of a key":           {key, true, "bert", false},
		"a waiter that was never in the queue": {pool, true, "dora", false},
	} {
		waited := spans.Span{Until: 2 * time.Second}
		exclusive := []limitChange{{limit: lockcore.Exclusive}}
		c := newChronicle()
		c.reigns = []*spans.Span{{Until: ongoing}}
		c.stays["gpu0"] = []*stay{{Span: waited, client: "anna", token: 1, limits: exclusive, evicted: test.evicted}}
		c.stays["gpu1"] = []*stay{{Span: waited, client: "anna", token: 2, limits: exclusive}}
		c.stays[test.wants.Key] = append(c.stays[test.wants.Key], &stay{Span: waited, client: "bert"})
		c.requests[test.wants.Key] = []time.Duration{0}

		a := answer{wants: test.wants}
		a.Who.Client, a.Wants = "carl", &adminapi.Wants{Take: test.wants.Take}
		a.From, a.Until = epoch, epoch.Add(waited.Until)
		a.ID = uint64(a.Until.UnixNano()) //nolint:gosec // it is a time
		wrong := c.refute(&a, &adminapi.Cause{
			Reason: adminapi.PartBehind, Who: &adminapi.Owner{Client: test.blamed},
			Times: []adminapi.Stretch{{From: a.From, Until: a.Until}},
		}, true)
		if excused := len(wrong) == 0; excused != test.excused {
			t.Errorf("%s: got the wrong times %v, want the blame excused: %t", name, wrong, test.excused)
		}
	}
}
