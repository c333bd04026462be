package replication

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication/internal/session"
)

// endings are the ways in which the first connection of the client anna can end.
var endings = []struct {
	name string
	end  func(h *host, c *asyncCaller)
}{
	{"hang-up", func(_ *host, c *asyncCaller) { c.hangUp() }},
	{"half-close", func(_ *host, c *asyncCaller) { c.closeWrite() }},
	{"malformed line", func(_ *host, c *asyncCaller) { c.write("nonsense\n") }},
	{"own give-up", func(_ *host, c *asyncCaller) { c.write("X 1\n") }},
	{"give-up", func(h *host, _ *asyncCaller) {
		h.connectAsync().send("H anna............ 2 "+backupToken, "X 1").hangUp()
	}},
	{"silence", func(h *host, _ *asyncCaller) { time.Sleep(h.options.ClientTimeout + session.HousekeepingInterval) }},
	{"kill", func(h *host, _ *asyncCaller) { h.kill() }},
}

// The connection has a lock, waiters, delayed replies and buffered requests. They keep it open
// after most first endings, so the second ending finds it half closed.
func TestConnectionEndedTwiceFreesResourcesOnce(t *testing.T) {
	t.Parallel()
	for _, first := range endings {
		for _, second := range endings {
			bubbleRun(t, first.name+" and "+second.name, func(t *testing.T) {
				h := patientHost(t)
				h.options.Sync, h.options.Access, h.options.ClientTimeout = true, officeRules(), time.Second
				standby := withStandbys(t, h, peerAddr)[0]
				c := h.connectAsync().send("H anna............ 1 "+backupToken, "A 30 0 backup/k", "A#1 30 0 backup/k", "A 30 0 backup/k")
				queries := times(20, "Q public/"+strings.Repeat("k", 1000))
				c.send(queries...)
				h.beginHandoff()
				c.send(queries...).send("A 30 0 backup/buffered").expect(t, "H ")
				if m := h.node.Memory(); m.Requests == 0 || m.Replies == 0 || m.Waiters == 0 {
					t.Fatalf("got memory %+v, want requests, replies and waiters to use some", m)
				}

				for _, end := range []func(*host, *asyncCaller){first.end, second.end} {
					end(h, c)
					synctest.Wait()
					h.check()
				}
				standby.disconnect()
				h.checkIdle()
				h.expectHeld(1)
			})
		}
	}
}

func TestHangUpRemovesAllWaiters(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		c := h.connectAsync()
		for _, key := range []string{"a", "b", "c"} {
			c.send(times(manyAcquires, "A 30 0 "+key)...).expect(t, "A ")
		}
		c.hangUp()
		h.checkIdle()
	})
}

// The handler waits for the release while the node starts. The race detector checks both.
func TestReleaseSentBeforeStartSurvivesHalfClose(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		release := h.connectAsync().acquire(t, "600", "k")
		h.mustStop()
		h.replaceNode(realWorld())
		c := h.connectAsync().send(release)
		c.closeWrite()
		time.Sleep(startTimeout + time.Millisecond)
		h.start()
		c.expect(t, release)
		h.checkIdle()
	})
}
