package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/test/nodetest"
)

// ask sends a request to the active node on a new connection, and returns the fields of its reply.
func (w *world) ask(t *testing.T, request string) []string {
	t.Helper()
	p, socket := w.active().proc, &nodetest.ScriptedConn{Input: []byte(request + "\n")}
	conn, err := p.node.Open(socket)
	if err != nil {
		t.Fatal(err)
	}
	p.call(func() { conn.Step() })
	w.until("no-stall", time.Second, func() string {
		if len(socket.Output) == 0 {
			return request + " has no reply"
		}
		return ""
	})
	p.call(func() {
		conn.Abort()
		conn.Close()
	})
	return strings.Fields(string(socket.Output))
}

func TestOutageOfAQuorumCountsOnlyForAgesAndFinalLeases(t *testing.T) {
	t.Parallel()
	const outage, lease, slack = 40 * time.Second, 100 * time.Second, 200 * time.Millisecond
	all := []int{1, 2, 0}
	for name, c := range map[string]struct {
		// down are the nodes that crash, in the order of their return. The first node leads.
		down []int
		// before and during are steps of all wall clocks. seen is the length that the outage seems to have.
		before, during, seen time.Duration
	}{
		"all nodes restart":                      {down: all, seen: outage},
		"the clocks were set before the restart": {down: all, before: time.Hour, seen: outage},
		"the clocks jump ahead in the restart":   {down: all, during: time.Hour, seen: outage + time.Hour},
		"the clocks jump back in the restart":    {down: all, during: -time.Hour},
		"a follower survives a jump":             {down: []int{2, 0}, during: time.Hour, seen: outage},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := settledQuorum(1, 0)
			stepClocks := func(d time.Duration) {
				for _, h := range w.hosts {
					h.wallOffset += d
				}
			}
			for _, h := range w.hosts {
				h.options.MaxLease = lease
				h.reconfigure()
			}
			began := w.now
			w.ask(t, "A 100 0 jobs/live")
			w.ask(t, fmt.Sprintf("K+final %s 100 jobs/done", w.ask(t, "A 30 0 jobs/done")[1]))
			stepClocks(c.before)
			w.runFor(2 * time.Second)

			for _, i := range c.down {
				w.hosts[i].crash(false)
			}
			w.runFor(outage)
			stepClocks(c.during)
			for _, i := range c.down {
				if i == 0 {
					w.awaitActive()
				}
				w.hosts[i].boot()
			}
			w.settle("after the outage")

			for _, h := range w.hosts {
				live, _, _ := h.proc.node.Lock("jobs/live")
				if want := w.now - began - outage + c.seen; (live.Age-want).Abs() > slack && c.seen > 0 {
					t.Errorf("%s: the live lock has the age %s, want %s", h.name, live.Age, want)
				}
				if least := lease - (w.now - began - outage); live.Left < least {
					t.Errorf("%s: the live lock has %s left, want at least %s", h.name, live.Left, least)
				}
			}
			done, _, _ := w.active().proc.node.Lock("jobs/done")
			if done.Left > 0 && !lockcore.IsFinal(done.Lease) {
				t.Error("the lease is no longer final, so its end would count as an expiry")
			}
			if want := max(0, lease-(w.now-began-outage+c.seen)); (done.Left-want).Abs() > slack && c.seen > 0 || done.Left < want-slack {
				t.Errorf("the final lease has %s left, want %s", done.Left, want)
			}
			finishScenario(t, w)
		})
	}
}

func TestLeaderAwaitsAWaiterWhoseConnectionClosesAfterAPause(t *testing.T) {
	t.Parallel()
	for _, paused := range []bool{false, true} {
		w := settledQuorum(1, 0)
		h, ft := w.active(), w.plan.options.FailureTimeout
		w.ask(t, "A 30 0 jobs/1")
		conn, err := h.proc.node.Open(&nodetest.ScriptedConn{Input: []byte("H a-waiting-client 1\nA#1 30 0 jobs/1\n")})
		if err != nil {
			t.Fatal(err)
		}
		h.proc.call(func() { conn.Step() })
		w.runFor(ft)

		if paused {
			w.injectClockFault(&fault{kind: faultPause, duration: ft * 6 / 10}, h)
		}
		w.runFor(ft)
		h.proc.call(func() {
			conn.Abort()
			conn.Close()
		})

		var awaited []bool
		h.proc.node.Walk(func(*lockcore.Held) {}, func(a *lockcore.Waiting) { awaited = append(awaited, a.Awaited) })
		if len(awaited) != 1 || awaited[0] != paused {
			t.Errorf("paused is %v, and the waiters are awaited: %v", paused, awaited)
		}
	}
}
