package client_test

import (
	"context"
	"crypto/tls"
	"fmt"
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

// keepCalling has a call wait for a server until ctx ends.
func keepCalling(ctx context.Context, c *client.Client) {
	go func() {
		for ctx.Err() == nil {
			_, _ = c.Query(ctx, "k")
		}
	}()
}

// slowCache delays the client's first step of a TLS handshake.
type slowCache struct{}

func (slowCache) Put(string, *tls.ClientSessionState) {}

func (slowCache) Get(string) (*tls.ClientSessionState, bool) {
	time.Sleep(4 * time.Second)
	return nil, false
}

func TestOnlyUnansweredRoundEndsTheSpares(t *testing.T) {
	t.Parallel()
	const withSpares, oneAtATime = 18, 3 // dials in the three rounds that follow the first
	for name, test := range map[string]struct {
		mode    dialMode
		options func(fx *fixture) []client.Option
		want    int
	}{
		"silent server": {dialBlackholed, nil, oneAtATime},
		"silent server with TLS": {dialBlackholed, func(fx *fixture) []client.Option {
			fx.nodes[nodeA].tls, _ = selfSigned(fx.t, "a.test")
			return []client.Option{client.WithTLS(&tls.Config{InsecureSkipVerify: true})}
		}, oneAtATime},
		"lost dials": {dialHangs, nil, withSpares},
		"slow lookup": {dialBlackholed, func(fx *fixture) []client.Option {
			return []client.Option{client.WithLookupTime(4*time.Second, fx.dial), client.WithDialTimeout(5 * time.Second)}
		}, withSpares},
		"slow client": {dialBlackholed, func(fx *fixture) []client.Option {
			fx.nodes[nodeA].tls, _ = selfSigned(fx.t, "a.test")
			return []client.Option{client.WithTLS(&tls.Config{InsecureSkipVerify: true, ClientSessionCache: slowCache{}})}
		}, withSpares},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.setDialMode(nodeA, test.mode)
				var options []client.Option
				if test.options != nil {
					options = test.options(fx)
				}
				c := fx.client([]string{nodeA}, options...)
				keepCalling(fx.timeout(19900*time.Millisecond), c)

				time.Sleep(4900 * time.Millisecond)
				checkEqual(t, "dials of the first round", c.Stats().Dials, 6)
				time.Sleep(15 * time.Second)
				checkEqual(t, "dials of the next three", int(c.Stats().Dials)-6, test.want)
			})
		})
	}
}

func TestFirstCallGetsSparesAfterUnansweredRoundsOfIdleClient(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialBlackholed)
		c := fx.client([]string{nodeA})
		time.Sleep(10500 * time.Millisecond)
		checkEqual(t, "waiting dials of the idle client", len(fx.openLinks(nodeA)), 1)

		keepCalling(fx.timeout(6400*time.Millisecond), c)
		time.Sleep(4400 * time.Millisecond)
		checkEqual(t, "waiting dials of the first call", len(fx.openLinks(nodeA)), 6)
		time.Sleep(2 * time.Second)
		checkEqual(t, "waiting dials afterwards", len(fx.openLinks(nodeA)), 1)
	})
}

func TestOneDialAlwaysWaitsAtSilentServer(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialBlackholed)
		keepCalling(fx.timeout(105*time.Second), fx.client([]string{nodeA}))
		time.Sleep(5 * time.Second)
		for range 1000 {
			time.Sleep(100 * time.Millisecond)
			synctest.Wait()
			if waiting := len(fx.openLinks(nodeA)); waiting < 1 || waiting > 2 {
				t.Fatalf("got %d waiting dials, want 1, or 2 when the second link returns", waiting)
			}
		}
	})
}

func TestCallsFailAfterFiveSecondsWhileLinkStandsAside(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialBlackholed)
		c := fx.client([]string{nodeA})
		for range 30 {
			time.Sleep(700 * time.Millisecond)
			start := time.Now()
			_, err := c.Query(t.Context(), "k")
			checkIs(t, err, client.ErrUnavailable)
			checkEqual(t, "time until the error", time.Since(start), 5*time.Second)
		}
	})
}

// standAside returns a client that has had two unanswered dials, and whose third reaches the node at 5 seconds.
func standAside(fx *fixture) *client.Client {
	fx.setDialMode(nodeA, dialBlackholed)
	c := fx.client([]string{nodeA})
	fx.setDialMode(nodeA, dialAccepted)
	time.Sleep(6 * time.Second)
	return c
}

func TestSecondConnectionStandsAsideForAboutFourDialTimeouts(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := standAside(fx)
		time.Sleep(14 * time.Second)
		checkEqual(t, "connections after 20 s", c.Stats().Connections, 1)
		time.Sleep(10 * time.Second)
		checkEqual(t, "connections after 30 s", c.Stats().Connections, 2)
	})
}

func TestSecondConnectionReturnsAtOnceIfFirstDoesNotServe(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*fixture){
		"broken":  func(fx *fixture) { fx.reset(nodeA) },
		"standby": func(fx *fixture) { fx.activate(nodeB) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
				standAside(fx)
				spoil(fx)
				synctest.Wait()
				checkEqual(t, "connections to the address", len(fx.openLinks(nodeA)), 2)
			})
		})
	}
}
