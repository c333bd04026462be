package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestUnavailableListsErrorOfEachAddress(t *testing.T) {
	t.Parallel()
	addrs := []string{nodeA, nodeB, "nowhere.test:1"}
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialRefused)
		fx.setDialMode(nodeB, dialBlackholed)
		c := fx.client(addrs, client.WithDialTimeout(time.Second))
		time.Sleep(2 * time.Second)
		_, err := c.Acquire(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable, syscall.ECONNREFUSED, errNoSuchHost)
		var unavailable *client.UnavailableError
		if !errors.As(err, &unavailable) || len(unavailable.Addrs) != 3 {
			t.Fatalf("got %v, want an UnavailableError with 3 addresses", err)
		}
		for i, addr := range addrs {
			if unavailable.Addrs[i].Addr != addr || !strings.Contains(err.Error(), addr) {
				t.Errorf("address %d is %s, want %s, in %q", i, unavailable.Addrs[i].Addr, addr, err)
			}
		}
	})
}

func TestUnavailableIsReturnedAfterConfiguredTime(t *testing.T) {
	t.Parallel()
	for after, limit := range map[time.Duration]time.Duration{
		client.DefaultUnavailableAfter: 6 * time.Second,
		20 * time.Second:               21 * time.Second,
		time.Millisecond:               5 * time.Second,
		0:                              5 * time.Second,
	} {
		for name, call := range operations() {
			t.Run(fmt.Sprint(after, " ", name), func(t *testing.T) {
				simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
					c := fx.client([]string{nodeA, nodeB}, client.WithUnavailableAfter(after))
					fx.stop(nodeA)
					fx.stop(nodeB)
					time.Sleep(100 * time.Millisecond)
					before, start := len(fx.allDials()), time.Now()
					err := call(t.Context(), c)
					waited := time.Since(start)
					checkIs(t, err, client.ErrUnavailable, syscall.ECONNREFUSED)
					if waited < after || waited > limit {
						t.Errorf("took %s, want %s to %s", waited, after, limit)
					}
					if n := len(fx.allDials()) - before; n < 2 {
						t.Errorf("got %d dials, want at least one per address", n)
					}
				})
			})
		}
	}
}

// A waiter keeps its place only for the server's reconnect_grace, which may be short.
func TestAcquireReturnsPromptlyAfterAnOutageOfAnyLength(t *testing.T) {
	t.Parallel()
	for _, outage := range []time.Duration{4 * time.Second, 7 * time.Second, 20 * time.Second, time.Minute} {
		simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
			c := fx.client([]string{nodeA, nodeB}, client.WithUnavailableAfter(time.Hour))
			fx.stop(nodeA)
			fx.stop(nodeB)
			end := time.Now().Add(outage)
			time.AfterFunc(outage, func() { fx.start(nodeA) })

			fx.release(fx.acquire(c, "k"))
			if delay := time.Since(end); delay > 250*time.Millisecond {
				t.Errorf("after an outage of %s: got a delay of %s, want at most 250ms", outage, delay)
			}
		})
	}
}

// Guards against the bug in https://github.com/hazelcast/hazelcast/issues/13551
func TestCallsSurviveRestart(t *testing.T) {
	t.Parallel()
	for name, call := range operations() {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				fx.history.allowForeignTokens = true
				fx.stop(nodeA)
				time.AfterFunc(4*time.Second, func() { fx.start(nodeA) })
				if err := call(t.Context(), c); err != nil && !errors.Is(err, client.ErrNotHeld) {
					t.Errorf("got %v, want nil or ErrNotHeld", err)
				}
			})
		})
	}
}

func TestWaiterWithoutNodesReturnsErrUnavailable(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(fx *fixture, addr string){
		"stopped": func(fx *fixture, addr string) { fx.stop(addr) },
		"vanished": func(fx *fixture, addr string) {
			fx.blackhole(addr)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA, nodeB})
				fx.hold("k", time.Hour)
				got := fx.acquireAsync(t.Context(), c, "k")
				start := time.Now()
				lose(fx, nodeA)
				lose(fx, nodeB)
				r := await(t, got)
				checkIs(t, r.err, client.ErrUnavailable)
				if took := r.at.Sub(start); took > 25*time.Second {
					t.Errorf("took %s, want at most 25s", took)
				}
				time.Sleep(20 * time.Second)
				fx.checkWaiters("k", 0)
				fx.free("k")
			})
		})
	}
}

func TestDeadlineWithoutServerMatchesBothErrors(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.stop(nodeA)
		for name, call := range operations() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			err := call(ctx, c)
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, client.ErrUnavailable) {
				t.Errorf("%s: got %v, want DeadlineExceeded and ErrUnavailable", name, err)
			}
		}
	})
}

func TestNotReadyRetriesAreRateLimited(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.activateSilently("")
		c := fx.client([]string{nodeA, nodeB})
		_, err := c.Acquire(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		if n := len(fx.requests(wire.OpAcquire)); n < 2 || n > 60 {
			t.Errorf("got %d acquires in 5s, want 2 to 60", n)
		}
	})
}

func TestHangingDialDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialHangs)
		fx.activateSilently(nodeB)
		start := time.Now()
		c := fx.client([]string{nodeA, nodeB})
		fx.release(fx.acquire(c, "k"))
		if waited := time.Since(start); waited > time.Second {
			t.Errorf("took %s, want at most 1s", waited)
		}
	})
}

func TestServerThatIgnoresAcquiresIsUnavailable(t *testing.T) {
	t.Parallel()
	for name, opt := range map[string]client.LockOption{"a try": client.WithoutWait(), "a wait": client.WithWait(time.Second)} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				fx.intercept("", func(_ *session, r *wire.Request) action { return action{ignore: r.Op == wire.OpAcquire} })
				ctx := fx.timeout(time.Hour)
				start := time.Now()
				_, err := c.Acquire(ctx, "k", opt)
				checkIs(t, err, client.ErrUnavailable)
				if waited := time.Since(start); waited > time.Minute {
					t.Errorf("took %s and %d acquires, want at most 1m", waited, len(fx.requests(wire.OpAcquire)))
				}
			})
		})
	}
}

func TestZeroTimeoutTriesEachNodeOnce(t *testing.T) {
	t.Parallel()
	nodes := []string{nodeA, nodeB, nodeC}
	simulate(t, nodes, func(t *testing.T, fx *fixture) {
		fx.activateSilently("")
		_, err := fx.client(nodes, client.WithUnavailableAfter(0)).Query(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		for _, addr := range nodes {
			checkEqual(t, "queries at "+addr, countByNode(fx.requests(wire.OpQuery))[addr], 1)
		}
	})
}

func TestUnavailableIsReturnedExactlyAtTimeout(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		const timeout = 1100 * time.Millisecond
		fx.stop(nodeA)
		start := time.Now()
		_, err := fx.client([]string{nodeA}, client.WithUnavailableAfter(timeout)).Query(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		checkEqual(t, "duration of the query", time.Since(start), timeout)
	})
}

func TestServerThatResetsEveryAcquireIsUnavailable(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.intercept("", sequence(wire.OpAcquire, withAction(action{resetBefore: true})))
		ctx := fx.timeout(6 * time.Second)
		_, err := c.Acquire(ctx, "k")
		checkIs(t, err, client.ErrUnavailable)
		checkEqual(t, "ended by the context", errors.Is(err, context.DeadlineExceeded), false)
	})
}

func TestOnlyErrorsThatTheOptionDelaysNameIt(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.stop(nodeA)
		c := fx.client([]string{nodeA})
		_, err := c.Acquire(t.Context(), "k")
		checkEqual(t, "advice in "+err.Error(), strings.Contains(err.Error(), "WithUnavailableAfter"), true)
		err = c.Release(t.Context(), "k", 1)
		checkEqual(t, "advice in "+err.Error(), strings.Contains(err.Error(), "WithUnavailableAfter"), false)
	})
}

func TestSilentNodeBehindOneAddressDoesNotFailACall(t *testing.T) {
	t.Parallel()
	// Each of the two links has a dial and two spares, and any one of the six is enough.
	for answered := range 6 {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			fx.onConnect(func(l *fakeLink) {
				if l.index != answered {
					l.blackhole()
				}
			})
			fx.release(fx.acquire(fx.client([]string{nodeA}), "k"))
		})
	}
}

func TestCallOutlastsASilenceOfAlmostFourSeconds(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialBlackholed)
		time.AfterFunc(3900*time.Millisecond, func() { fx.setDialMode(nodeA, dialAccepted) })
		_, err := fx.client([]string{nodeA}).Query(t.Context(), "k")
		checkIs(t, err, nil)
	})
}

func TestDialAtLateServerGetsTwoSparesAndKeepsThem(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialBlackholed)
		start := time.Now()
		c := fx.client([]string{nodeA}, client.WithDialTimeout(time.Minute), client.WithUnavailableAfter(time.Minute))
		_, err := c.Query(fx.timeout(50*time.Second), "k")
		checkIs(t, err, context.DeadlineExceeded)

		var began []time.Duration
		for _, at := range fx.dialsTo(nodeA) {
			began = append(began, at.Sub(start))
		}
		checkEqual(t, "starts of the dials", fmt.Sprint(began), "[0s 0s 1s 1s 4s 4s]")
		checkEqual(t, "dials that still wait", len(fx.openLinks(nodeA)), 6)
	})
}
