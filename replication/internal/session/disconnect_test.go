package session_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
)

// startTimeout repeats the unexported constant of package session.
const startTimeout = time.Second

// endings are the ways in which the first connection of the client anna can end.
var endings = []struct {
	name string
	end  func(h *hosttest.Host, c *hosttest.AsyncCaller)
}{
	{"hang-up", func(_ *hosttest.Host, c *hosttest.AsyncCaller) { c.HangUp() }},
	{"half-close", func(_ *hosttest.Host, c *hosttest.AsyncCaller) { c.CloseWrite() }},
	{"malformed line", func(_ *hosttest.Host, c *hosttest.AsyncCaller) { c.Write("nonsense\n") }},
	{"own give-up", func(_ *hosttest.Host, c *hosttest.AsyncCaller) { c.Write("X 1\n") }},
	{"give-up", func(h *hosttest.Host, _ *hosttest.AsyncCaller) {
		h.ConnectAsync().Send("H anna............ 2 "+hosttest.BackupToken, "X 1").HangUp()
	}},
	{"silence", func(h *hosttest.Host, _ *hosttest.AsyncCaller) {
		time.Sleep(h.Options.ClientTimeout + session.HousekeepingInterval)
	}},
	{"kill", func(h *hosttest.Host, _ *hosttest.AsyncCaller) { h.Kill() }},
}

// The connection has a lock, waiters, delayed replies and buffered requests. They keep it open
// after most first endings, so the second ending finds it half closed.
func TestConnectionEndedTwiceFreesResourcesOnce(t *testing.T) {
	t.Parallel()
	for _, first := range endings {
		for _, second := range endings {
			hosttest.BubbleRun(t, first.name+" and "+second.name, func(t *testing.T) {
				h := hosttest.PatientHost(t)
				h.Options.Sync, h.Options.Access, h.Options.ClientTimeout = true, hosttest.OfficeRules(), time.Second
				standby := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
				c := h.ConnectAsync().Send("H anna............ 1 "+hosttest.BackupToken, "A 30 0 backup/k", "A#1 30 0 backup/k", "A 30 0 backup/k")
				queries := hosttest.Times(20, "Q public/"+strings.Repeat("k", 1000))
				c.Send(queries...)
				h.BeginHandoff()
				c.Send(queries...).Send("A 30 0 backup/buffered").Expect(t, "H ")
				if m := h.Node.Memory(); m.Requests == 0 || m.Replies == 0 || m.Waiters == 0 {
					t.Fatalf("got memory %+v, want requests, replies and waiters to use some", m)
				}

				for _, end := range []func(*hosttest.Host, *hosttest.AsyncCaller){first.end, second.end} {
					end(h, c)
					synctest.Wait()
					h.Check()
				}
				standby.Disconnect()
				h.CheckIdle()
				h.ExpectHeld(1)
			})
		}
	}
}

func TestHangUpRemovesAllWaiters(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.ConnectAsync()
		for _, key := range []string{"a", "b", "c"} {
			c.Send(hosttest.Times(hosttest.ManyAcquires, "A 30 0 "+key)...).Expect(t, "A ")
		}
		c.HangUp()
		h.CheckIdle()
	})
}

// The handler waits for the release while the node starts. The race detector checks both.
func TestReleaseSentBeforeStartSurvivesHalfClose(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		release := h.ConnectAsync().Acquire(t, "600", "k")
		h.MustStop()
		h.ReplaceNode(hosttest.RealWorld())
		c := h.ConnectAsync().Send(release)
		c.CloseWrite()
		time.Sleep(startTimeout + time.Millisecond)
		h.Start()
		c.Expect(t, release)
		h.CheckIdle()
	})
}
