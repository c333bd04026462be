package main

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/bsm/redislock"

	"github.com/caddylock/caddylock/client"
)

// A keeper acquires a key, and renews it three times in each lease until ctx ends. If it loses the lock,
// it calls lost.
type keeper func(ctx context.Context, key string, lease time.Duration, lost func(error)) error

// renewalGap is the time between two renewals of the whole load. It does not follow the flag slice, because a
// shorter one would make the load heavier, and a slow machine would lose locks.
const renewalGap = 50 * time.Microsecond

// renewals measures what it costs a server that many locks stay held.
func (s *suite) renewals() {
	n := s.locks / 10
	period := max(time.Duration(n)*renewalGap, time.Second)
	enter := func(u setup, open func(*service) (keeper, error)) *entrant {
		return s.freshEntrant(u, 1, func(v *service) (sample, error) {
			keep, err := open(v)
			if err != nil {
				return nil, err
			}
			return s.whileRenewing(v, keep, n, period)
		})
	}
	entrants := []*entrant{enter(lockServer("caddylock"), clientKeeper), enter(redisWith("Redis"), redislockKeeper)}
	s.alternate("renewals", entrants...)

	what := fmt.Sprintf("%s locks, each renewed every %s", short(float64(n)), period)
	t := s.table("Renewals", what, "% of a core", "µs of CPU for a renewal")
	for _, e := range entrants {
		t.add(e.name, short(e.median(corePct)), short(e.median(cpuMicros)))
	}
}

// whileRenewing spreads n acquires over one period, and measures the next one.
func (s *suite) whileRenewing(v *service, keep keeper, n int, period time.Duration) (sample, error) {
	ctx, fail := context.WithCancelCause(s.ctx)
	defer fail(nil)

	var acquiring sync.WaitGroup
	began := time.Now()
	for i := 0; i < n && ctx.Err() == nil; i++ {
		time.Sleep(period/time.Duration(n)*time.Duration(i) - time.Since(began))
		acquiring.Go(func() {
			if err := keep(ctx, orderKey(), 3*period, fail); err != nil {
				fail(err)
			}
		})
	}
	acquiring.Wait()

	result, err := v.timed(func() (float64, time.Duration, error) {
		sleep(ctx, period)
		return float64(n), period, nil
	})
	if err := cmp.Or(err, context.Cause(ctx)); err != nil {
		return nil, err
	}
	result[corePct] = 100 * result[cpuMicros] * result[perSecond] / 1e6
	delete(result, perSecond) // The rate is given, not measured.
	return result, nil
}

func clientKeeper(v *service) (keeper, error) {
	c, err := v.lockClient()
	return func(ctx context.Context, key string, lease time.Duration, lost func(error)) error {
		lock, err := c.Acquire(ctx, key, client.WithLease(lease))
		if err != nil {
			return err
		}
		context.AfterFunc(lock.Context(), func() { lost(lock.Err()) })
		return nil
	}, err
}

// redislockKeeper sets its own timers, because redislock renews only when it is told to.
func redislockKeeper(v *service) (keeper, error) {
	pipeliner, err := v.redisClient().AutoPipeline()
	if err != nil {
		return nil, err
	}
	locker := redislock.New(pipeliner)

	return func(ctx context.Context, key string, lease time.Duration, lost func(error)) error {
		lock, err := locker.Obtain(ctx, key, lease, nil)
		if err != nil {
			return err
		}

		var renew func()
		renew = func() {
			if ctx.Err() != nil {
				return
			}
			time.AfterFunc(lease/3, renew)
			if err := lock.Refresh(ctx, lease, nil); err != nil {
				lost(err)
			}
		}
		time.AfterFunc(lease/3, renew)
		return nil
	}, nil
}
