package requestlock

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

func passing(s *Settings) { s.Pass = true }

func TestRequestKeepsItsSlotForManyLeases(t *testing.T) {
	g := newRig(t)
	l := g.limiter("k", nil)
	first := g.send(l).awaitWork()
	second := g.send(l)
	g.AwaitWaiters("k", 1)

	g.Advance(5 * testLease)
	g.AwaitWaiters("k", 1)
	first.wantToComplete()
	second.wantToComplete()
}

func TestRequestIsCancelledWhenItsLeaseRunsOut(t *testing.T) {
	g := newRig(t)
	c := g.send(g.limiter("k", nil)).awaitWork()
	g.Disconnect()
	g.Advance(testLease)
	c.want(503)
}

func TestRequestSurvivesAnOutageWithinItsLease(t *testing.T) {
	g := newRig(t)
	c := g.send(g.limiter("k", nil)).awaitWork()
	g.Disconnect()
	g.Advance(testLease / 2)
	g.Reconnect()
	g.Advance(testLease)
	c.wantToComplete()
}

func TestRequestThatMayPassOutlivesItsLease(t *testing.T) {
	g := newRig(t)
	c := g.send(g.limiter("k", passing)).awaitWork()
	g.Disconnect()
	g.Advance(2 * testLease)
	c.wantToComplete()
}

func TestForcedReleaseCancelsEvenARequestThatMayPass(t *testing.T) {
	g := newRig(t)
	c := g.send(g.limiter("k", passing)).awaitWork()
	g.Lose("k")
	c.want(503)
}

func TestRequestDoesNotBeginIfAnEarlierLeaseRanOutDuringItsWait(t *testing.T) {
	g := newRig(t)
	blocker := g.Hold("b")
	silent := g.NewClient() // It has no hook, like a client whose report of the loss comes late.
	c := g.send(g.limiterWith(silent, "a", nil), g.limiter("b", nil))
	g.AwaitWaiters("b", 1)

	g.Disconnect(silent)
	g.Advance(testLease)
	if err := blocker.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.wantRefused(503)
}

func TestRequestWhoseCallerHasLeftKeepsItsSlotOnlyWhileItsLeaseLasts(t *testing.T) {
	g := newRig(t)
	l := g.limiter("k", func(s *Settings) { s.Wait = 0 })
	c := g.send(l).awaitWork()
	c.leave()
	g.send(l).wantRefused(429)

	g.Disconnect()
	g.Advance(testLease)
	c.want(503)
}

func TestRequestLingersIfAnyOfItsDirectivesSaysSo(t *testing.T) {
	for name, lingers := range map[string][2]time.Duration{"outer": {time.Hour, 0}, "inner": {0, time.Hour}} {
		t.Run(name, func(t *testing.T) {
			g := newRig(t)
			outer := g.limiter("a", func(s *Settings) { s.Linger = lingers[0] })
			inner := g.limiter("b", func(s *Settings) { s.Linger = lingers[1] })
			c := g.send(outer, inner).awaitWork()
			response := &visitOf(c.work).response

			c.leave()
			poll.Until(t, "the request knows that its caller has left", func() bool {
				response.mu.Lock()
				defer response.mu.Unlock()
				return response.callerLeft
			})
			c.wantToComplete()
		})
	}
}

func TestRefusedWaitersNeverReachTheHandler(t *testing.T) {
	g := newRig(t)
	l := g.limiter("k", func(s *Settings) { s.MaxQueue, s.Wait = 2, time.Minute })
	g.Hold("k")
	leaving, patient := g.send(l), g.send(l)
	g.AwaitWaiters("k", 2)
	g.send(l).wantRefused(429)

	leaving.leave()
	leaving.wantRefused(statusCallerLeft)
	g.Advance(time.Minute)
	patient.wantRefused(429)
}
