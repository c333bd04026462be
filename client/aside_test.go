package client_test

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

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

func TestSecondLinkStandsAsideOnlyIfServerWasSilentAtHalfTime(t *testing.T) {
	t.Parallel()
	slowVerification := func(fx *fixture) []client.Option {
		fx.nodes[nodeA].tls, _ = selfSigned(fx.t, "a.test")
		return []client.Option{client.WithTLS(&tls.Config{InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error {
			time.Sleep(3 * time.Second)
			return nil
		}})}
	}
	lookup := func(d time.Duration, more ...client.Option) func(*fixture) []client.Option {
		return func(fx *fixture) []client.Option { return append(more, client.WithLookupTime(d, fx.dial)) }
	}
	for name, test := range map[string]struct {
		options     func(*fixture) []client.Option
		connections int
	}{
		"lookup of 2 s":                     {lookup(2*time.Second, client.WithDialTimeout(5*time.Second)), 1},
		"lookup of 3 s":                     {lookup(3*time.Second, client.WithDialTimeout(5*time.Second)), 2},
		"lookup of 2 s in an extended dial": {lookup(2 * time.Second), 1},
		"lookup of 3 s in an extended dial": {lookup(3 * time.Second), 2},
		"slow check of the certificate":     {slowVerification, 2},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.intercept("", sequence(wire.OpHello, ignored))
				c := fx.client([]string{nodeA}, test.options(fx)...)
				time.Sleep(4500 * time.Millisecond)
				fx.intercept("", nil)
				time.Sleep(10 * time.Second)
				checkEqual(t, "connections", c.Stats().Connections, test.connections)
			})
		})
	}
}

func TestLinkDoesNotStandAsideForAnotherAddress(t *testing.T) {
	t.Parallel()
	nodes := []string{nodeA, nodeB}
	simulate(t, nodes, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeB, dialBlackholed)
		c := fx.client(nodes)
		fx.setDialMode(nodeB, dialAccepted)
		time.Sleep(6 * time.Second)
		checkEqual(t, "connections", c.Stats().Connections, 2)
	})
}

func TestLinkDoesNotStandAsideForTwinWhoseDialsAreRefused(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialBlackholed)
		var dials atomic.Int32
		roundEnd := time.Now().Add(5 * time.Second)
		c := fx.client([]string{nodeA}, client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			if dials.Add(1) > 1 && time.Now().Before(roundEnd) {
				return nil, syscall.ECONNREFUSED
			}
			return fx.dial(ctx, network, addr)
		}))
		fx.setDialMode(nodeA, dialAccepted)
		time.Sleep(9 * time.Second)
		checkEqual(t, "connections", c.Stats().Connections, 2)
	})
}

// waitingDialsOfCall has a call wait for 4.4 seconds, and returns the number of dials that then wait at nodeA.
func waitingDialsOfCall(fx *fixture, c *client.Client) int {
	keepCalling(fx.timeout(4400*time.Millisecond), c)
	time.Sleep(4400 * time.Millisecond)
	return len(fx.openLinks(nodeA))
}

func TestSparesStaySpentThroughRoundWithoutCalls(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialBlackholed)
		c := fx.client([]string{nodeA})
		checkEqual(t, "waiting dials of the first call", waitingDialsOfCall(fx, c), 6)
		time.Sleep(6 * time.Second)
		checkEqual(t, "waiting dials of a call in the third round", waitingDialsOfCall(fx, c), 1)
	})
}

func TestFirstCallOfSecondOutageGetsSparesAgain(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ served, idle time.Duration }{
		"while a link stands aside": {served: 2 * time.Second},
		"with both connections":     {served: time.Minute},
		"after rounds without call": {served: time.Minute, idle: 10500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.setDialMode(nodeA, dialBlackholed)
				c := fx.client([]string{nodeA})
				checkEqual(t, "waiting dials in the first outage", waitingDialsOfCall(fx, c), 6)
				fx.setDialMode(nodeA, dialAccepted)
				time.Sleep(test.served)

				fx.setDialMode(nodeA, dialBlackholed)
				fx.reset(nodeA)
				time.Sleep(test.idle)
				synctest.Wait()
				checkEqual(t, "waiting dials in the second outage", waitingDialsOfCall(fx, c), 6)
			})
		})
	}
}

func TestLinkDoesNotStandAsideForRecalledTwinUntilItsRoundIsUnanswered(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialBlackholed)
		c := fx.client([]string{nodeA})
		time.Sleep(9 * time.Second)
		keepCalling(fx.timeout(100*time.Millisecond), c) // This recalls the twin, whose dial then lasts until 14 s.
		time.Sleep(500 * time.Millisecond)

		fx.setDialMode(nodeA, dialAccepted)
		time.Sleep(time.Second)
		checkEqual(t, "connections after the round that ends at 10 s", c.Stats().Connections, 1)
	})
}

func TestSecondLinksOfManyClientsReturnSpreadAroundFourOfTheirDialTimeouts(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		const clients, timeout = 20, 2 * time.Second
		fx.setDialMode(nodeA, dialBlackholed)
		for range clients {
			fx.client([]string{nodeA}, client.WithDialTimeout(timeout))
		}
		fx.setDialMode(nodeA, dialAccepted)
		roundEnd := time.Now().Add(timeout)
		time.Sleep(time.Minute)

		returns := fx.dialsTo(nodeA)[3*clients:]
		checkEqual(t, "links that returned", len(returns), clients)
		first, last := returns[0].Sub(roundEnd), returns[len(returns)-1].Sub(roundEnd)
		if first == last || first < 3*timeout || last > 5*timeout {
			t.Errorf("the links stood aside for %s to %s, want different times around %s", first, last, 4*timeout)
		}
	})
}

func TestLinkThatHasStoodAsideRedialsSoonAfterRefusal(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := standAside(fx)
		fx.setDialMode(nodeA, dialRefused)
		time.Sleep(24 * time.Second)
		fx.setDialMode(nodeA, dialAccepted)
		time.Sleep(4 * time.Second)
		checkEqual(t, "connections", c.Stats().Connections, 2)
	})
}

func TestCloseDoesNotWaitForLinkThatStandsAside(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialBlackholed)
		c := fx.client([]string{nodeA})
		time.Sleep(9 * time.Second) // The twin's round is unanswered by now, so its end recalls no link.
		start := time.Now()
		checkIs(t, c.Close(t.Context()), nil)
		checkEqual(t, "time of Close", time.Since(start), 0)
	})
}
