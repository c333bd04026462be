package replication

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// endings are the ways in which the first connection of the client anna can end.
var endings = []struct {
	name string
	end  func(h *host, c *caller)
}{
	{"hang-up", func(_ *host, c *caller) { c.hangUp() }},
	{"half-close", func(_ *host, c *caller) { c.closeWrite() }},
	{"malformed line", func(_ *host, c *caller) { c.send("nonsense\n") }},
	{"own give-up", func(_ *host, c *caller) { c.send("X 1\n") }},
	{"give-up", func(h *host, _ *caller) { h.dial().tell("H anna............ 2 "+backupToken, "X 1").hangUp() }},
	{"silence", func(h *host, _ *caller) { time.Sleep(h.options.ClientTimeout + sweepInterval) }},
	{"kill", func(h *host, _ *caller) { h.kill() }},
}

// The connection has a lock, waiters, held-back replies and parked requests. These keep it open
// after most first endings, so the second one meets it half closed.
func TestAConnectionThatEndsInTwoWaysGivesEverythingBackOnce(t *testing.T) {
	t.Parallel()
	for _, first := range endings {
		for _, second := range endings {
			bubbleRun(t, first.name+" and "+second.name, func(t *testing.T) {
				h := patientHost(t)
				h.options.Sync, h.options.Access, h.options.ClientTimeout = true, officeRules(), time.Second
				standby := withStandbys(t, h, there)[0]
				c := h.dial().tell("H anna............ 1 "+backupToken, "A 30 0 backup/k", "A#1 30 0 backup/k", "A 30 0 backup/k")
				queries := times(20, "Q public/"+strings.Repeat("k", 1000))
				c.tell(queries...)
				h.beginHandoff()
				c.tell(queries...).tell("A 30 0 backup/parked").expect(t, "H ")
				if m := h.node.Memory(); m.Requests == 0 || m.Replies == 0 || m.Waiters == 0 {
					t.Fatalf("the connection takes too little memory for this test: %+v", m)
				}

				for _, end := range []func(*host, *caller){first.end, second.end} {
					end(h, c)
					synctest.Wait()
					h.check()
				}
				standby.disconnects()
				h.checkIdle()
				if held, _ := h.count(); held != 1 {
					t.Errorf("%d keys are held, want only the one from before the handoff", held)
				}
			})
		}
	}
}

func TestAClientThatLeavesTakesAllItsWaitersAlong(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		c := h.dial()
		for _, key := range []string{"a", "b", "c"} {
			c.tell(times(manyAcquires, "A 30 0 "+key)...).expect(t, "A ")
		}
		c.hangUp()
		h.checkIdle()
	})
}

// The handler waits for the release while the node starts. The race detector checks both.
func TestAReleaseOfAClientThatLeftBeforeTheStartIsCarriedOut(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		release := h.dial().acquire(t, "600", "k")
		if err := h.stop(); err != nil {
			t.Fatal(err)
		}
		h.replaceNode(realWorld())
		c := h.dial().tell(release)
		c.closeWrite()
		time.Sleep(startPatience + time.Millisecond)
		h.start()
		c.expect(t, release)
		h.checkIdle()
	})
}
