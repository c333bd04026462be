package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/bsm/redislock"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/load"
)

// A burden gives a service n things to keep: locks, connections or waiters.
type burden func(v *service, n int) error

func (s *suite) costTable() *table {
	return s.table("Memory and idle time", "", "bytes of RSS for each", "% of a core for all")
}

// memory measures held locks as an application takes them.
func (s *suite) memory() {
	locks := short(float64(s.locks))
	for _, length := range []int{16, uuidKey, 100} {
		name := fmt.Sprintf("%s locks on keys of %d bytes", locks, length)
		s.memoryBesideRedis(name,
			func(v *service, n int) error { return s.holdThroughClient(v, n, length) },
			func(v *service, n int) error { return s.holdThroughRedislock(v, n, length) })
	}

	shared := s.freshEntrant(lockServer(locks+" shared locks on keys of 16 bytes, one holder each"), 1, s.cost(holdSharedLocks, s.locks, 0))
	s.alternate("held", shared)
	s.costTable().add(shared.name, short(shared.median(bytesEach)))
}

// memoryBesideRedis adds a row for caddylock and a row for Redis.
func (s *suite) memoryBesideRedis(name string, inCaddylock, inRedis burden) {
	ours := s.freshEntrant(lockServer(name), 1, s.cost(inCaddylock, s.locks, 0))
	redis := s.freshEntrant(redisWith(name+", in Redis"), 1, s.cost(inRedis, s.locks, 0))
	s.alternate("held", ours, redis)

	ourBytes, redisBytes := ours.median(bytesEach), redis.median(bytesEach)
	s.costTable().add(ours.name, short(ourBytes))
	s.costTable().add(redis.name, boldIf(redisBytes < ourBytes, short(redisBytes)))
}

// idle measures what a node costs while nothing happens.
func (s *suite) idle() {
	// The window spans several of the node's chores, which run once a second.
	n, window := s.locks/100, 15*s.slice
	count, half := short(float64(n)), short(float64(n/2))
	entrants := []*entrant{
		s.freshEntrant(lockServer("an idle node, just after a load"), 1, s.cost(s.burst, 0, window)),
		s.freshEntrant(redisWith("an idle Redis"), 1, s.cost(s.burst, 0, window)),
		s.freshEntrant(lockServer(half+" idle connections"), 1, s.cost(openConnections, n/2, window)),
		s.freshEntrant(lockServer(count+" waiters for one key"), 1, s.cost(s.queueWaiters, n, window)),
		s.freshEntrant(site(half+" requests waiting behind `lock`", "lock k {\nwait 1h\n}\nrespond ok"), 1,
			s.cost(s.queueRequests("/"), n/2, window)),
		s.freshEntrant(site(half+" requests waiting in `lock_api`", "lock_api"), 1,
			s.cost(s.queueRequests("/k?lease=60s&wait=1h"), n/2, window)),
	}
	s.alternate("at rest", entrants...)
	for _, e := range entrants {
		s.costTable().add(e.name, short(e.median(bytesEach)), short(e.median(corePct)))
	}
}

// cost returns a measurement of how much a burden adds to the RSS, without a forced garbage collection.
// If window is above 0, it then measures the CPU time in several windows of that length.
func (s *suite) cost(add burden, n int, window time.Duration) func(*service) (sample, error) {
	return func(v *service) (sample, error) {
		before, err := v.active().residentBytes()
		if err != nil {
			return nil, err
		}
		if err := add(v, n); err != nil {
			return nil, err
		}
		after, err := v.active().residentBytes()
		result := sample{}
		if n > 0 {
			result[bytesEach] = (after - before) / float64(n)
		}
		if err != nil || window == 0 {
			return result, err
		}
		result[corePct], err = idlePercent(s.ctx, v.cpuTime, window, s.fewRounds())
		return result, err
	}
}

// idlePercent returns the percentage of a core that a service uses in the median of several windows. A
// single window can contain a garbage collection that the burden has started.
func idlePercent(ctx context.Context, cpuTime func() (time.Duration, error), window time.Duration, windows int) (float64, error) {
	before, err := cpuTime()
	if err != nil {
		return 0, err
	}
	var percents []float64
	for range windows {
		sleep(ctx, window)
		after, err := cpuTime()
		if err != nil {
			return 0, err
		}
		percents = append(percents, 100*float64(after-before)/float64(window))
		before = after
	}
	return median(percents), nil
}

// burst runs a load and leaves its connections open, to show that the server calms down afterwards.
func (s *suite) burst(v *service, _ int) error {
	run, err := ordinary(s, v, load.Workload{Connections: 64, InFlight: 1})
	if err == nil {
		_, err = run(new(load.Histogram))
	}
	return err
}

// orderLease outlasts a measurement, so that no lock needs a renewal.
const orderLease = time.Hour

func (s *suite) holdThroughClient(v *service, n, length int) error {
	c, err := v.lockClient()
	if err != nil {
		return err
	}

	return holdOrders(n, length, func(key string) error {
		lock, err := c.TryAcquire(s.ctx, key, client.WithLease(orderLease))
		if err != nil {
			return err
		}
		lock.Detach() // Otherwise closing the client would release every lock.
		return nil
	})
}

func (s *suite) holdThroughRedislock(v *service, n, length int) error {
	pipeliner, err := v.redisClient().AutoPipeline()
	if err != nil {
		return err
	}
	locker := redislock.New(pipeliner)

	return holdOrders(n, length, func(key string) error {
		_, err := locker.Obtain(s.ctx, key, orderLease, nil)
		return err
	})
}

// holdOrders lets concurrent callers acquire n keys of the given length. They are numbered, so one that
// is already held shows a fault.
func holdOrders(n, length int, acquire func(key string) error) error {
	var callers sync.WaitGroup
	errs := make([]error, manyCallers)
	for caller := range manyCallers {
		callers.Go(func() {
			for i := caller; i < n && errs[caller] == nil; i += manyCallers {
				errs[caller] = acquire(fmt.Sprintf("%s%0*d", orderPrefix, length-len(orderPrefix), i))
			}
		})
	}
	callers.Wait()
	return cmp.Or(errs...)
}

// uuidKey is the length of orderPrefix and a UUID.
const orderPrefix, uuidKey = "orders/", 43

// orderKey returns a new key of uuidKey bytes.
func orderKey() string {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_"
	key := append(make([]byte, 0, uuidKey), orderPrefix...)
	for len(key) < uuidKey {
		key = append(key, digits[rand.N(len(digits))])
	}
	return string(key)
}

func holdLocks(v *service, n int) error {
	l, err := v.connect(v, false)
	if err != nil {
		return err
	}
	if line, ok := l.(*lineLocker); ok {
		line.head = lastingHead
	}
	return hold(l, n)
}

func holdSharedLocks(v *service, n int) error {
	c, err := v.dial(v.addrs[0])
	if err != nil {
		return err
	}
	return hold(&lineLocker{conn: c, head: sharedHead}, n)
}

// hold acquires n keys of 16 bytes that no other load uses.
func hold(l locker, n int) error {
	const batch = 64
	for first := 0; first < n; first += batch {
		if _, err := l.acquire(keysOf("h", 0, first, min(batch, n-first))); err != nil {
			return err
		}
	}
	return nil
}

func openConnections(v *service, n int) error {
	for range n {
		c, err := v.dial(v.addrs[0])
		if err != nil {
			return err
		}
		if err := c.ask("P\n", "P"); err != nil {
			return err
		}
	}
	return nil
}

// queueWaiters queues n waiters, a hundred on each connection.
func (s *suite) queueWaiters(v *service, n int) error {
	return s.queue(v, n, func() error {
		for left := n; left > 0; left -= 100 {
			c, err := v.dial(v.addrs[0])
			if err != nil {
				return err
			}
			if err := c.ask(strings.Repeat(acquireHead+"k\n", min(left, 100))+"P\n", "P"); err != nil {
				return err
			}
		}
		return nil
	})
}

// queueRequests returns a burden of HTTP requests that wait, each on its own connection. Their memory
// includes what Caddy needs for any request.
func (s *suite) queueRequests(target string) burden {
	return func(v *service, n int) error {
		return s.queue(v, n, func() error {
			for range n {
				c, err := v.dial(v.siteAddrs[0])
				if err != nil {
					return err
				}
				if err := c.sendHTTP("POST", target, ""); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// queue holds the key "k", calls send, and waits until the key has n waiters.
func (s *suite) queue(v *service, n int, send func() error) error {
	holder, err := v.dial(v.addrs[0])
	if err != nil {
		return err
	}
	if err := holder.ask(lastingHead+"k\n", "A "); err != nil {
		return err
	}
	if err := send(); err != nil {
		return err
	}
	return v.active().await(s.ctx, func(context.Context) error {
		if err := holder.send([]byte("Q k\n")); err != nil {
			return err
		}
		reply, err := holder.in.ReadString('\n')
		if err == nil && !strings.HasSuffix(reply, fmt.Sprintf(" %d k\n", n)) {
			err = fmt.Errorf("got %q, want %d waiters", reply, n)
		}
		return err
	})
}
