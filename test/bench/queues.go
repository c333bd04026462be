package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/test/nodetest"
)

// distantRoundTrip is the round trip to a distant lock server.
const distantRoundTrip = 20 * time.Millisecond

// A habit is the way in which one of several programs takes its lock.
type habit struct {
	name    string
	acquire func(ctx context.Context, c *client.Client, ownKey string) (heldLock, error)
}

// habits ends with the two that the table compares.
var habits = []habit{
	{"a key for each", func(ctx context.Context, c *client.Client, ownKey string) (heldLock, error) {
		return c.Acquire(ctx, ownKey)
	}},
	{"one key", func(ctx context.Context, c *client.Client, _ string) (heldLock, error) {
		return c.Acquire(ctx, "job")
	}},
	{"a semaphore of 2", func(ctx context.Context, c *client.Client, _ string) (heldLock, error) {
		return c.Acquire(ctx, "slots", client.Limit(2))
	}},
	{"a pool of 2", func(ctx context.Context, c *client.Client, _ string) (heldLock, error) {
		return c.AcquireAny(ctx, []string{"gpu/0", "gpu/1"})
	}},
}

// queues measures programs that wait for each other, on loopback and far from the server. A change that
// adds a round trip hardly shows on loopback.
func (s *suite) queues() {
	const programs = 8
	var lines [][]*row
	for _, h := range habits {
		lines = append(lines, []*row{
			{setup: lockServer(h.name), generator: h.at(0)},
			{setup: setup{name: h.name + ", `sync`", product: caddylock, replication: "sync"}, generator: h.at(0)},
			{setup: lockServer(h.name + ", distant"), generator: h.at(distantRoundTrip)},
		})
	}
	loads := connections(programs)
	s.compare(loads, slices.Concat(lines...)...)

	t := s.table("Programs that queue", fmt.Sprintf("pairs per second of %d Go clients", programs),
		"one node", "`replication sync`", fmt.Sprintf("one node, %d ms away", distantRoundTrip.Milliseconds()))
	for _, line := range lines {
		var cells []string
		for _, r := range line {
			cells = append(cells, short(r.results[loads[0]].median(perSecond)))
		}
		t.add(line[0].name, cells...)
	}

	semaphore, pool := lines[len(lines)-2], lines[len(lines)-1]
	var ratios []string
	for i := range pool {
		ratios = append(ratios, ratioOf(pool[i].results[loads[0]], semaphore[i].results[loads[0]], perSecond).plain())
	}
	t.add("↳ ratio to the semaphore", ratios...)
}

// at returns a generator whose callers each have their own client, roundTrip away from the server.
func (h habit) at(roundTrip time.Duration) generator {
	return func(s *suite, v *service, w load.Workload) (turn, error) {
		addr, err := v.addrWithDelay(roundTrip)
		if err != nil {
			return nil, err
		}
		return eachThrough(func(v *service) (lockFunc, error) {
			c, err := v.lockClientAt(addr)
			return func(ctx context.Context, key string) (heldLock, error) { return h.acquire(ctx, c, key) }, err
		})(s, v, w)
	}
}

// addrWithDelay returns an address at which the service is roundTrip away.
func (v *service) addrWithDelay(roundTrip time.Duration) (string, error) {
	if roundTrip == 0 {
		return v.addrs[0], nil
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	v.closeLater(listener.Close)

	go nodetest.Forward(listener, v.addrs[0], roundTrip)
	return listener.Addr().String(), nil
}
