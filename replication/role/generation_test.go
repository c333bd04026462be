package role

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// Whoever becomes active takes a generation above all it knows of.
func TestGenerations(t *testing.T) {
	for name, c := range map[string]struct {
		stored, seen, copied uint64
		peer                 Heartbeat
		want                 string
	}{
		"by the clock":                       {1, 2, 3, Heartbeat{Generation: 4, Seen: 5}, "promote 1800000000"},
		"above the stored one":               {clock + 10, 0, 0, Heartbeat{}, "promote 1800000011"},
		"above that of a token":              {0, clock + 10, 0, Heartbeat{}, "promote 1800000011"},
		"above that of its copy":             {0, 0, clock + 10, Heartbeat{}, "promote 1800000011"},
		"well above what a peer follows":     {0, 0, 0, Heartbeat{Generation: clock + 10}, "promote 1800000012"},
		"well above the tokens a peer knows": {0, 0, 0, Heartbeat{Seen: clock + 10}, "promote 1800000012"},
	} {
		a := newNode(t, "a", "a", "b")
		a.at.Seen, a.at.Copy.Generation = c.seen, c.copied
		a.take(a.Start(a.at, c.stored))
		a.linked("b")
		a.hears("b", c.peer)
		a.answers("b", c.peer)
		if len(a.wants) != 3 || a.wants[2] != c.want {
			t.Errorf("%s: %q, want %s", name, a.wants, c.want)
		}
	}
}

// A broken clock, or a peer that has one, must not use up the range.
func TestUnbelievableGenerations(t *testing.T) {
	a := started(t, "a", "a", "b")
	a.linked("b")
	a.hears("b", Heartbeat{Role: Active, Generation: oplog.MaxGeneration + 1})
	a.hears("b", Heartbeat{Role: Active, Generation: 7, Seen: oplog.MaxGeneration + 1})
	a.expect()
	a.expectEvents("warn peer-generation-invalid b", "warn peer-generation-invalid b")
	a.hears("b", Heartbeat{Role: Active, Generation: oplog.MaxGeneration})
	a.expect("redirect b 8581545983", "join b 8581545983")

	for _, seconds := range []int64{-5, believable + 1, lockcore.MaxGeneration} {
		a := newNode(t, "a", "a")
		a.at.Wall = time.Unix(seconds, 0)
		a.take(a.Start(a.at, 41))
		a.expect("park", "promote 42")
	}
}

// Nobody follows an active node whose generation is not the greatest: it takes one
// that is.
func TestAnActiveNodeKeepsTheGreatestGeneration(t *testing.T) {
	for name, c := range map[string]struct {
		peer Heartbeat
		want []string
	}{
		"a peer that follows it":          {Heartbeat{Generation: clock, Active: "a"}, nil},
		"a peer that is behind":           {Heartbeat{Generation: clock - 5}, nil},
		"a peer that has followed one":    {Heartbeat{Generation: clock + 5}, []string{"raise 1800000007"}},
		"a peer that is active, the same": {Heartbeat{Role: Active, Generation: clock}, []string{"raise 1800000002"}},
	} {
		t.Run(name, func(t *testing.T) {
			a := active(t)
			a.hears("b", c.peer)
			a.expect(c.want...)
		})
	}
}

func TestTheLatestBelievableClockChoosesTheGeneration(t *testing.T) {
	a := newNode(t, "a", "a")
	a.at.Wall = time.Unix(lockcore.MaxGeneration-1<<24, 0)
	a.take(a.Start(a.at, 41))
	a.expect("park", "promote 8573157375")
}

func TestTheGenerationOfAPeerCountsAfterThePeerHasForgottenIt(t *testing.T) {
	b := successor(t)
	b.hears("a", Heartbeat{Role: Active, Generation: 7, Seen: clock + 10})
	b.hears("a", Heartbeat{Role: Starting})
	b.crashed("a")
	b.expect("park", "promote 1800000011")
}

func TestTheFirstHeartbeatOfAGenerationDescribesIt(t *testing.T) {
	a := fetching(t)
	for i, begin := range []func(){
		func() { a.crashed("b") },
		func() { a.hears("c", Heartbeat{Generation: clock + 5}) },
	} {
		begin()
		want := clock + 7*uint64(i)
		if h := a.told["c"]; h.Generation != want || h.Seen != want || h.Position != (oplog.Position{Generation: want}) {
			t.Errorf("the first heartbeat of generation %d is %+v", want, h)
		}
	}
}
