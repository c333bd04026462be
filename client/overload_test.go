package client_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// pause makes the nodes leave all requests unread for d from now.
func (fx *fixture) pause(d time.Duration) {
	end := time.Now().Add(d)
	fx.intercept("", func(*session, *wire.Request) action {
		time.Sleep(time.Until(end))
		return action{}
	})
}

func TestDeadlinesAtPausedServerCostNoConnection(t *testing.T) {
	t.Parallel()
	for _, addrs := range [][]string{{nodeA}, {nodeA, nodeB}} {
		simulate(t, addrs, func(t *testing.T, fx *fixture) {
			c := fx.client(addrs)
			fx.pause(4 * time.Second)
			const calls = 12
			for i := range calls {
				start := time.Now()
				_, err := c.Acquire(fx.timeout(250*time.Millisecond), fmt.Sprint("k", i))
				checkIs(t, err, context.DeadlineExceeded)
				checkReturnedNear(t, start, 250*time.Millisecond)
			}

			time.Sleep(10 * time.Second)
			fx.checkIdle("after the pause")
			checkEqual(t, "dials", len(fx.allDials()), 2)
			checkEqual(t, "cancellations", len(fx.requests(wire.OpCancel)), calls)
		})
	}
}

// abandonBehindHalfOpenConnection lets an acquire pass its deadline, on a connection that has fallen silent after
// the server granted the key.
func abandonBehindHalfOpenConnection(t *testing.T, fx *fixture, c *client.Client) {
	fx.intercept("", once(wire.OpAcquire, action{dropReply: true}))
	got := fx.acquireAsync(fx.timeout(250*time.Millisecond), c, "k", client.WithLease(time.Hour))
	linkOf(fx.requests(wire.OpAcquire)[0]).blackhole()
	checkIs(t, await(t, got).err, context.DeadlineExceeded)
}

func TestAbandonedAcquireBehindHalfOpenConnectionGoesAfterPingTimeout(t *testing.T) {
	t.Parallel()
	for _, addrs := range [][]string{{nodeA}, {nodeA, nodeB}} {
		simulate(t, addrs, func(t *testing.T, fx *fixture) {
			abandonBehindHalfOpenConnection(t, fx, fx.client(addrs, client.WithPing(time.Hour, 3*time.Second)))
			time.Sleep(2900 * time.Millisecond)
			checkEqual(t, "dials before the timeout", len(fx.allDials()), 2)
			time.Sleep(200 * time.Millisecond)
			fx.checkIdle("after the timeout")
		})
	}
}

func TestCloseWithEndedContextFreesAbandonedAcquireBehindHalfOpenConnection(t *testing.T) {
	t.Parallel()
	for _, addrs := range [][]string{{nodeA}, {nodeA, nodeB}} {
		simulate(t, addrs, func(t *testing.T, fx *fixture) {
			c := fx.client(addrs)
			abandonBehindHalfOpenConnection(t, fx, c)
			checkIs(t, c.Close(fx.timeout(0)), nil)
			fx.checkIdle("after Close")
		})
	}
}

// abort cancels an acquire of "k" that the server has granted but not answered. It returns the acquire's connection
// as soon as the client has sent the cancellation, to which cancellations applies.
func (fx *fixture) abort(c *client.Client, cancellations hook, opts ...client.LockOption) *session {
	ctx, cancel := context.WithCancel(fx.t.Context())
	fx.intercept("", once(wire.OpAcquire, action{dropReply: true}))
	fx.acquireAsync(ctx, c, "k", append([]client.LockOption{client.WithLease(time.Hour)}, opts...)...)
	time.Sleep(100 * time.Millisecond) // A new call does not watch its context yet.

	fx.intercept("", cancellations)
	cancel()
	synctest.Wait()
	return fx.requests(wire.OpAcquire)[0].session
}

// checkGivenUp checks which connections the client has named in an X.
func (fx *fixture) checkGivenUp(want ...*session) {
	fx.t.Helper()
	synctest.Wait()
	got, wanted := map[uint64]bool{}, map[uint64]bool{}
	for _, r := range fx.requests(wire.OpGiveUp) {
		got[r.N] = true
	}
	for _, s := range want {
		wanted[s.number] = true
	}
	if !maps.Equal(got, wanted) {
		fx.t.Errorf("got an X for the connections %v, want %v", slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(wanted)))
	}
}

func TestCancellationThatGetsNotReadyStaysOnItsConnection(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.abort(c, sequence(wire.OpCancel, notReady, notReady, notReady, notReady, served))
		time.Sleep(time.Second)
		fx.checkIdle("after the fifth cancellation")
		fx.checkGivenUp()
	})
}

func TestRedirectedCancellationGoesToActiveNode(t *testing.T) {
	t.Parallel()
	nodes := []string{nodeA, nodeB}
	simulate(t, nodes, func(t *testing.T, fx *fixture) {
		acquiredOn := fx.abort(fx.client(nodes), func(s *session, r *wire.Request) action {
			if r.Op == wire.OpCancel && s.node.addr == nodeA {
				fx.activateSilently(nodeB)
			}
			return action{}
		})
		fx.checkIdle("after the redirect")
		checkEqual(t, "cancellations at the standby", fx.cancellationsAt(nodeA), 1)
		fx.checkGivenUp(acquiredOn)
	})
}

func (fx *fixture) cancellationsAt(addr string) (n int) {
	for _, r := range fx.requests(wire.OpCancel) {
		if r.session.node.addr == addr {
			n++
		}
	}
	return n
}

func TestCallersDeadlineDoesNotShortenPauseBetweenCancellations(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		ctx, cancel := context.WithCancel(fx.timeout(time.Second))
		fx.hold("k", 5*time.Second)
		fx.acquireAsync(ctx, c, "k")
		fx.intercept("", sequence(wire.OpCancel, notReady, notReady, notReady, served))
		time.Sleep(900 * time.Millisecond)
		cancel()

		time.Sleep(150 * time.Millisecond)
		checkEqual(t, "cancellations just after the deadline", fx.cancellationsAt(nodeA), 3)
		time.Sleep(5 * time.Second)
	})
}

func TestCancellationGetsASecondDespiteShorterPingTimeout(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA}, client.WithPing(time.Second, 100*time.Millisecond))
		fx.abort(c, once(wire.OpCancel, action{delay: 900 * time.Millisecond}))
		time.Sleep(2 * time.Second)
		checkEqual(t, "dials", len(fx.allDials()), 2)
	})
}

func TestCloseGivesCancellationASecondFromItsSending(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		acquiredOn := fx.abort(c, once(wire.OpCancel, action{ignore: true}))
		sent := time.Now()
		time.Sleep(600 * time.Millisecond)
		checkIs(t, c.Close(t.Context()), nil)
		checkEqual(t, "time until the end of Close", time.Since(sent), time.Second)
		fx.checkGivenUp(acquiredOn)
	})
}

func TestCancellationGivesUpEachConnectionOnWhichItWasLate(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		var log logRecorder
		c := fx.client([]string{nodeA}, client.WithPing(time.Second, 3*time.Second), logTo(log.add))
		fx.abort(c, times(2, wire.OpCancel, action{ignore: true}))
		time.Sleep(6 * time.Second)
		fx.checkIdle("after two ping timeouts")
		checkEqual(t, "logged losses", log.count("connection to a lock server lost"), 2)
		if sent := fx.requests(wire.OpCancel); len(sent) == 3 {
			fx.checkGivenUp(sent[0].session, sent[1].session)
		} else {
			t.Errorf("got %d cancellations, want 3", len(sent))
		}
	})
}

func TestCancellationThatOutlastsTheLeaseLeavesNoRequestPending(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA}, client.WithPing(time.Second, time.Hour))
		fx.abort(c, sequence(wire.OpCancel, ignored), client.WithLease(time.Second))
		time.Sleep(time.Minute)
		synctest.Wait()
		checkLeftovers(t, c)
	})
}
