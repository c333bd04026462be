package outlier

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// court is a judge of the upstreams a, b and c, with a clock that the test moves.
type court struct {
	Judge
	t   *testing.T
	now time.Time
}

var pool = []string{"a", "b", "c"}

func newCourt(t *testing.T) *court { return &court{make(Judge), t, time.Unix(1, 0)} }

func (c *court) pass(d time.Duration) { c.now = c.now.Add(d) }

func (c *court) hear(n int, addr string, result Result) (last Verdict) {
	for range n {
		last = c.Record(c.now, Attempt{addr, c.now, result}, pool)
	}
	return last
}

func (c *court) want(admitted, toProbe string) {
	c.t.Helper()
	in, probes := c.Admit(c.now, pool)
	if strings.Join(in, "") != admitted || strings.Join(probes, "") != toProbe {
		c.t.Fatalf("admitted %v and probed %v, want %q and %q", in, probes, admitted, toProbe)
	}
}

func TestUpstreamIsTriedEveryEightSecondsHoweverLongItFails(t *testing.T) {
	c := newCourt(t)
	for range 2 {
		c.hear(3, "a", Failed)
		for range 5 {
			c.want("abc", "")
			c.hear(1, "a", Failed)
			c.pass(8*time.Second - 1)
			c.want("bc", "")
			c.pass(1)
		}
		if !c.hear(1, "a", Succeeded).Returned {
			t.Error("the first success was not reported as a return")
		}
		c.hear(maxDebt, "a", Succeeded)
	}
}

func TestRandomFailuresOfTwoPercentEjectNobody(t *testing.T) {
	c := newCourt(t)
	random := rand.New(rand.NewPCG(1, 1)) //nolint:gosec // The test must be repeatable.
	for i := range 100_000 {
		result := Succeeded
		if random.IntN(100) < 2 {
			result = Failed
		}
		if verdict := c.hear(1, pool[i%len(pool)], result); verdict != (Verdict{}) {
			t.Fatalf("request %d led to %+v", i, verdict)
		}
	}
}

func TestAttemptFromBeforeAnEjectionNeitherEndsNorRepeatsIt(t *testing.T) {
	c := newCourt(t)
	began := c.now
	c.pass(time.Second)
	c.hear(4, "a", Failed)
	c.Record(c.now, Attempt{"a", began, Succeeded}, pool)
	c.want("bc", "")
	c.pass(window)
	c.Record(c.now, Attempt{"a", began, Failed}, pool)
	c.want("abc", "")
}

func TestEjectionsEndWhenNoUpstreamWorks(t *testing.T) {
	for last, admitted := range map[Result]string{Failed: "abc", Unreachable: "ab"} {
		c := newCourt(t)
		c.hear(4, "a", Failed)
		c.hear(4, "b", Failed)
		c.want("c", "")
		c.hear(4, "c", last)
		c.want(admitted, "")

		c.hear(1, "b", Succeeded)
		c.hear(6, "a", Failed) // That is more than twice as many as at b.
		c.want(admitted[1:], "")
	}
}

func TestUnreachableUpstreamIsOutUntilAProbeConnects(t *testing.T) {
	c := newCourt(t)
	c.hear(1, "a", Unreachable)
	c.hear(1, "b", Unreachable)
	c.Suspend(c.now, "c", time.Hour)
	c.want("", "")
	c.pass(ProbeInterval)
	c.want("", "ab")
	c.Reconnect(c.now, "a")
	c.want("a", "")
	c.pass(probeTime)
	c.want("ab", "")
}

func TestRecordsOfVanishedUpstreamsAreDropped(t *testing.T) {
	c := newCourt(t)
	c.hear(1, "gone", Unreachable)
	c.pass(2 * memory)
	c.hear(1, "a", Failed)
	if len(c.Judge) != 1 {
		t.Errorf("got the records %v, want only that of a", c.Judge)
	}
}

// Requests arrive at the proxies in turns, so each proxy meets every return of the broken upstream. Real
// proxies can fail a few more, because they also ask their judges between two answers.
func TestBrokenUpstreamFailsAtMost27Of60SlowRequestsAtThreeProxies(t *testing.T) {
	const working, answerTime = 3, 5 * time.Second
	proxies := []*court{newCourt(t), newCourt(t), newCourt(t)}
	failed := 0
	for served := 0; served+failed < 60; served += working {
		for _, c := range proxies {
			for range 60 {
				if admitted, _ := c.Admit(c.now, pool); slices.Contains(admitted, "a") {
					c.hear(1, "a", Failed)
					failed++
				}
			}
			c.pass(answerTime)
		}
	}
	if failed > 27 {
		t.Errorf("%d requests failed, want at most 27", failed)
	}
}

func TestBrokenUpstreamIsEjectedBeforeARepairedOneHasAnswered(t *testing.T) {
	c := newCourt(t)
	for range 300 { // All load their models.
		for _, addr := range pool {
			c.hear(1, addr, Failed)
		}
	}
	c.pass(10 * time.Second)
	c.want("abc", "")

	c.hear(4, "a", Failed)
	c.want("bc", "")
}

func TestUpstreamThatServesOnlyCheapRoutesIsEjected(t *testing.T) {
	c := newCourt(t)
	for range 6 {
		c.hear(15, "a", Succeeded)
		c.hear(1, "a", Failed)
	}
	c.want("bc", "")
}

func TestFailuresThatAreFarApartEjectNobody(t *testing.T) {
	c := newCourt(t)
	for range 10 {
		c.hear(1, "a", Failed)
		c.want("abc", "")
		c.pass(window + 1)
	}
}

func TestHungUpstreamIsEjectedAlthoughItsTimeoutsOutlastTheWindow(t *testing.T) {
	c := newCourt(t)
	for range 2 {
		c.want("abc", "")
		attempt := Attempt{"a", c.now, Failed}
		c.pass(10 * time.Second)
		c.Record(c.now, attempt, pool)
		c.Record(c.now, attempt, pool)
	}
	c.want("bc", "")
}

func TestHungUpstreamStaysOutWhileItsRequestsTimeOut(t *testing.T) {
	c := newCourt(t)
	attempt := Attempt{"a", c.now, Failed}
	c.pass(30 * time.Second)
	for range 4 {
		c.Record(c.now, attempt, pool)
	}
	for range 30 {
		c.pass(time.Second)
		c.want("bc", "")
		c.Record(c.now, attempt, pool)
	}
	c.pass(window)
	c.want("abc", "")
}

func TestEarlierSuccessesDoNotDelayAnEjection(t *testing.T) {
	c := newCourt(t)
	c.hear(1, "a", Failed)
	c.hear(1000, "a", Succeeded)
	c.hear(4, "a", Failed)
	c.want("bc", "")
}

func TestBusyUpstreamsThatFailAlikeStay(t *testing.T) {
	c := newCourt(t)
	random := rand.New(rand.NewPCG(1, 1)) //nolint:gosec // The test must be repeatable.
	for i := range 10_000 {
		result := Succeeded
		if random.IntN(4) == 0 {
			result = Failed
		}
		c.hear(1, pool[i%len(pool)], result)
		c.pass(10 * time.Millisecond)
		if i > 500 { // The first few failures can be uneven.
			c.want("abc", "")
		}
	}
}

func TestBadRequestsThatSpreadOverMostUpstreamsEjectNobody(t *testing.T) {
	c := newCourt(t)
	large := []string{"a", "b", "c", "d", "lucky"}
	for range 4 {
		for _, addr := range large[:4] {
			c.Record(c.now, Attempt{addr, c.now, Failed}, large)
		}
	}
	if admitted, _ := c.Admit(c.now, large); len(admitted) != len(large) {
		t.Errorf("admitted only %v", admitted)
	}
}

func TestSuccessOnAnotherRouteDoesNotEndAnEjection(t *testing.T) {
	c := newCourt(t)
	c.hear(4, "a", Failed)
	if verdict := c.hear(100, "a", Succeeded); verdict.Returned {
		t.Error("the success was reported as a return")
	}
	c.want("bc", "")
}

func TestFailuresOnAnotherRouteExtendAnEjection(t *testing.T) {
	c := newCourt(t)
	c.hear(4, "a", Failed)
	for range 30 {
		c.pass(time.Second)
		c.want("bc", "")
		if verdict := c.Record(c.now, Attempt{"a", c.now, Failed}, []string{"a"}); verdict != (Verdict{}) {
			t.Fatalf("the same ejection was reported again: %+v", verdict)
		}
	}
	c.pass(window)
	c.want("abc", "")
}

func TestUpstreamThatHasIdledSinceItsEjectionIsEjectedByTwoFailures(t *testing.T) {
	c := newCourt(t)
	c.hear(4, "a", Failed)
	c.pass(time.Minute)
	c.hear(1, "a", Failed)
	c.want("abc", "")
	c.hear(1, "a", Failed)
	c.want("bc", "")
}
