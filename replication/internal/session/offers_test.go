package session_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

const roundTrip = 20 * time.Millisecond

// distantClient returns a client that is one roundTrip of virtual time away from the node.
func distantClient(t *testing.T, h *hosttest.Host) *client.Client {
	var links sync.WaitGroup
	c, err := client.New([]string{"node:1"}, client.WithIndependentCallers(), client.WithDialer(func(context.Context, string, string) (net.Conn, error) {
		ours, near := net.Pipe()
		far, theirs := nodetest.Pipe()
		h.Serve(theirs)
		links.Go(func() { nodetest.Relay(near, far, roundTrip) })
		return ours, nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Close(context.Background())
		links.Wait()
	})
	return c
}

func TestFortyFreePlacesFillInTwoRoundTrips(t *testing.T) {
	type lock interface{ Release(context.Context) error }
	keys := func(n int) (keys []string) {
		for i := range n {
			keys = append(keys, fmt.Sprint("g/", i))
		}
		return keys
	}
	ctx := context.Background()

	for name, acquire := range map[string]func(c *client.Client, caller int) (lock, error){
		"limit": func(c *client.Client, _ int) (lock, error) {
			return c.Acquire(ctx, "k", client.Limit(40), client.WithOffer())
		},
		"pool":             func(c *client.Client, _ int) (lock, error) { return c.AcquireAny(ctx, keys(40)) },
		"two members each": func(c *client.Client, _ int) (lock, error) { return c.AcquireSome(ctx, keys(80), 2) },
		"pool with changing limits": func(c *client.Client, _ int) (lock, error) {
			return c.AcquireAny(ctx, keys(4), client.WithMemberLimits(func(string) int { return 10 }))
		},
		"overlapping pools": func(c *client.Client, caller int) (lock, error) {
			return c.AcquireAny(ctx, append(keys(40), fmt.Sprint("busy/", caller%2)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			hosttest.Bubble(t, func(t *testing.T) {
				h := hosttest.StartedHost(t)
				h.Connect().Acquire("60", "busy/0")
				h.Connect().Acquire("60", "busy/1")
				holders, waiters := distantClient(t, h), distantClient(t, h)
				var held []lock
				for i := range 40 {
					l, err := acquire(holders, i)
					if err != nil {
						t.Fatal(err)
					}
					held = append(held, l)
				}

				var granted atomic.Int32
				for i := range 50 {
					go func() {
						if _, err := acquire(waiters, i); err == nil {
							granted.Add(1)
							if i >= 40 && t.Context().Err() == nil {
								t.Errorf("waiter %d has passed an earlier one", i)
							}
						}
					}()
					time.Sleep(5 * roundTrip)
				}

				time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1200 * time.Millisecond))) // between two rechecks
				for _, l := range held {
					go l.Release(ctx)
				}
				time.Sleep(2*roundTrip + time.Millisecond)
				if got := granted.Load(); got != 40 {
					t.Errorf("%d waiters have a place, want 40", got)
				}
				h.Check()
			})
		})
	}
}

func TestBusyClientsRarelyPayARoundTripForOffers(t *testing.T) {
	for clients, most := range map[int]float64{1: 1.001, 3: 1.25} {
		t.Run(fmt.Sprint(clients), func(t *testing.T) {
			hosttest.Bubble(t, func(t *testing.T) {
				const limit, span = 64, 10 * time.Second
				h := hosttest.StartedHost(t)
				var fleet []*client.Client
				for range clients {
					fleet = append(fleet, distantClient(t, h))
				}

				// Each place is free from a release to a grant, so their sums give the mean time of a handover.
				var mu sync.Mutex
				var releases []time.Time
				var handovers int
				var idle time.Duration
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(span, cancel)
				var callers sync.WaitGroup
				for i := range 3 * limit {
					callers.Go(func() {
						for {
							l, err := fleet[i%clients].Acquire(ctx, "k", client.Limit(limit), client.WithOffer())
							if err != nil {
								return
							}
							mu.Lock()
							if handovers < len(releases) {
								idle += time.Since(releases[handovers])
								handovers++
							}
							mu.Unlock()

							time.Sleep(time.Duration(400+i*37%200) * time.Millisecond)
							mu.Lock()
							releases = append(releases, time.Now())
							mu.Unlock()
							_ = l.Release(t.Context())
						}
					})
					time.Sleep(time.Millisecond)
				}
				callers.Wait()

				trips := float64(idle) / float64(roundTrip) / float64(handovers)
				t.Logf("%d handovers took %.3f round trips each", handovers, trips)
				if handovers < 1000 || trips > most {
					t.Errorf("want at least 1000 handovers of at most %v round trips", most)
				}
			})
		})
	}
}
