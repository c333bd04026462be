package role

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

func TestNewGenerationExceedsAllKnown(t *testing.T) {
	for name, c := range map[string]struct {
		stored, seen, copied uint64
		peer                 Heartbeat
		want                 string
	}{
		"by the clock":              {1, 2, 3, Heartbeat{Generation: 4, Seen: 5}, "promote 1800000000"},
		"above the stored one":      {clock + 10, 0, 0, Heartbeat{}, "promote 1800000011"},
		"above a token's":           {0, clock + 10, 0, Heartbeat{}, "promote 1800000011"},
		"above the copy's":          {0, 0, clock + 10, Heartbeat{}, "promote 1800000011"},
		"two above a peer's":        {0, 0, 0, Heartbeat{Generation: clock + 10}, "promote 1800000012"},
		"two above a peer's tokens": {0, 0, 0, Heartbeat{Seen: clock + 10}, "promote 1800000012"},
	} {
		a := newNode(t, "a", "a", "b")
		a.at.Seen, a.at.Copy.Generation = c.seen, c.copied
		a.step(Started{Stored: c.stored})
		a.linked("b")
		a.heartbeatFrom("b", c.peer)
		a.answerFrom("b", c.peer)
		if len(a.outputs) != 3 || a.outputs[2] != c.want {
			t.Errorf("%s: got %q, want %s", name, a.outputs, c.want)
		}
	}
}

// A broken clock, or a peer that has one, must not use up the range.
func TestImpossibleGenerationsAreIgnored(t *testing.T) {
	a := started(t, "a", "a", "b")
	a.linked("b")
	a.heartbeatFrom("b", Heartbeat{Role: Active, Generation: oplog.MaxGeneration + 1})
	a.heartbeatFrom("b", Heartbeat{Role: Active, Generation: 7, Seen: oplog.MaxGeneration + 1})
	a.expect()
	a.expectEvents("warn peer-generation-invalid b", "warn peer-generation-invalid b")
	a.heartbeatFrom("b", Heartbeat{Role: Active, Generation: oplog.MaxGeneration})
	a.expect("redirect b 8581545983", "join b 8581545983")

	for _, seconds := range []int64{-5, lockcore.MaxGeneration - 1<<24 + 1, lockcore.MaxGeneration} {
		a := newNode(t, "a", "a")
		a.at.Wall = time.Unix(seconds, 0)
		a.step(Started{Stored: 41})
		a.expect("buffer", "promote 42")
	}
}

// Standbys follow only the greatest generation.
func TestOutdatedActiveNodeBumpsGeneration(t *testing.T) {
	for name, c := range map[string]struct {
		peer Heartbeat
		want []string
	}{
		"a peer that follows it":         {Heartbeat{Generation: clock, Active: "a"}, nil},
		"a peer that is behind":          {Heartbeat{Generation: clock - 5}, nil},
		"a peer that is ahead":           {Heartbeat{Generation: clock + 5}, []string{"bump 1800000007"}},
		"a rival in the same generation": {Heartbeat{Role: Active, Generation: clock}, []string{"bump 1800000002"}},
	} {
		t.Run(name, func(t *testing.T) {
			a := active(t)
			a.heartbeatFrom("b", c.peer)
			a.expect(c.want...)
		})
	}
}

func TestLatestValidClockSetsGeneration(t *testing.T) {
	a := newNode(t, "a", "a")
	a.at.Wall = time.Unix(lockcore.MaxGeneration-1<<24, 0)
	a.step(Started{Stored: 41})
	a.expect("buffer", "promote 8573157375")
}

func TestPeerGenerationOutlivesPeerRestart(t *testing.T) {
	b := standby(t)
	b.heartbeatFrom("a", Heartbeat{Role: Active, Generation: 7, Seen: clock + 10})
	b.heartbeatFrom("a", Heartbeat{Role: Starting})
	b.crashed("a")
	b.expect("buffer", "promote 1800000011")
}

func TestFirstHeartbeatHasNewGeneration(t *testing.T) {
	a := fetching(t)
	for i, begin := range []func(){
		func() { a.crashed("b") },
		func() { a.heartbeatFrom("c", Heartbeat{Generation: clock + 5}) },
	} {
		begin()
		want := clock + 7*uint64(i)
		if h := a.sent["c"]; h.Generation != want || h.Seen != want || h.Position != (oplog.Position{Generation: want}) {
			t.Errorf("the first heartbeat of generation %d is %+v", want, h)
		}
	}
}
