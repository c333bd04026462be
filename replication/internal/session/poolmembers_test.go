package session_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// startJob takes one of twoMembers, and returns its index and a function that ends the job with some facts.
func startJob(c *nodetest.Caller, tag int) (index string, end func(facts string)) {
	_, grant, _ := strings.Cut(c.Call(fmt.Sprintf("%sA#%d 600 0 -", twoMembers, tag)), " ")
	index, token, _ := strings.Cut(grant, ":")
	return index, func(facts string) { c.Call(fmt.Sprintf("R%s %s g/%s", facts, token, index)) }
}

func TestJobsInARowGetTheMembersInTurn(t *testing.T) {
	t.Parallel()
	c := hosttest.StartedHost(t).ConnectAs("")
	var got string
	for tag := 1; tag <= 5; tag++ {
		index, end := startJob(c, tag)
		end("")
		got += index
	}
	if got != "01010" {
		t.Errorf("got the members %s, want 01010", got)
	}
}

func TestLateRetryOfALongJobGetsAnotherMember(t *testing.T) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.ConnectAs("")
		broken, endLong := startJob(c, 1)
		_, endShort := startJob(c, 2)
		endShort("+outcome=ok")
		endLong("+outcome=3")

		time.Sleep(15 * time.Minute)
		if got, _ := startJob(h.ConnectAs(""), 3); got == broken {
			t.Errorf("got member %s again", got)
		}
	})
}

func TestFailuresOfAMemberAreShownUntilLaterJobsDisplaceThem(t *testing.T) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.ConnectAs("")
		c.Acquire("600", "g/1")
		tag := 0
		for _, step := range []struct {
			jobs         int
			facts        string
			failed, runs int
		}{{3, "+outcome=ok", 0, 3}, {37, "+outcome=7", 37, 40}, {2, "", 37, 40}, {49, "+outcome=ok", 1, 50}} {
			for range step.jobs {
				tag++
				_, end := startJob(c, tag)
				end(step.facts)
				end(step.facts) // A refused release does not count.
			}
			pools, _ := h.Node.Pools(nil, 1)
			if f := pools[0].Members[0].Failures; f.Failed != step.failed || f.Runs != step.runs {
				t.Errorf("after %+v: got %+v", step, f)
			}
		}
	})
}

func TestBoundOnThePoolsQueueRefusesNewcomersButNoResend(t *testing.T) {
	t.Parallel()
	c := hosttest.StartedHost(t).ConnectAs("")
	_, end := startJob(c, 1)
	startJob(c, 2)
	c.Expect(twoMembers+"A#3+queue=1 30 0 -\nP", "P")
	c.Expect(twoMembers+"A#4+queue=1 30 0 -", "E#4 A queue-full g/{0..1}")
	c.Expect(twoMembers+"A#3+queue=1 30 0 -\nP", "P")

	end("")
	c.ExpectLines("O#3")
	c.Send(twoMembers + "A#3+queue=1 30 0 -")
	c.ExpectLines("G#3")
	c.Expect(twoMembers+"A#5+queue=1 30 0 -\nP", "P")
}
