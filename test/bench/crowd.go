package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

const (
	// crowdSize is the number of clients in a crowd.
	crowdSize = 50
	// holdTime is how long a caller of a crowd holds its key.
	holdTime = 5 * time.Millisecond
)

// A crowd is the clients of a fleet of programs. Its callers arrive independently of each other, as
// a Poisson process, and each locks a new key.
type crowd []lockFunc

// newCrowd opens the clients, and lets each connect.
func (s *suite) newCrowd(v *service, open library) (crowd, error) {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()

	var c crowd
	for range crowdSize {
		lock, err := open(v)
		if err != nil {
			return nil, err
		}
		if err := lock.pair(ctx, orderKey()); err != nil {
			return nil, err
		}
		c = append(c, lock)
	}
	return c, nil
}

// atRate returns a turn in which a crowd sends the given number of pairs per second. It is longer than
// other turns, so that it includes the chores that a server does once a second.
func (s *suite) atRate(v *service, c crowd, rate float64) turn {
	length := 5 * s.slice
	callers := max(int(rate*length.Seconds()), 1)
	return func(latency *load.Histogram) (sample, error) {
		result, err := v.timed(func() (float64, time.Duration, error) {
			return float64(callers), length, c.arrive(s.ctx, callers, rate, latency)
		})
		delete(result, perSecond) // The rate is given, not measured.
		return result, err
	}
}

// arrive starts callers at the given rate, and waits for them. Their latency counts from the time at
// which they should have started, so a stall shows in every caller that it has delayed.
func (c crowd) arrive(ctx context.Context, callers int, rate float64, latency *load.Histogram) error {
	timer, err := newFineTimer()
	if err != nil {
		return err
	}
	defer func() { _ = timer.Close() }()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	var running sync.WaitGroup
	waits := make([]time.Duration, callers)
	next := time.Now()
	for i := 0; i < callers && ctx.Err() == nil; i++ {
		intended := next
		next = next.Add(time.Duration(rand.ExpFloat64() / rate * float64(time.Second)))
		if err := timer.sleepUntil(intended); err != nil {
			fail(err)
		}
		running.Go(func() {
			granted, err := c.call(ctx)
			if err != nil {
				fail(err)
			}
			waits[i] = granted.Sub(intended)
		})
	}

	giveUp := time.AfterFunc(patience, func() { fail(context.DeadlineExceeded) })
	defer giveUp.Stop()
	running.Wait()

	for _, wait := range waits {
		latency.Add(wait)
	}
	return context.Cause(ctx)
}

// call holds a new key through one of the clients.
func (c crowd) call(ctx context.Context) (granted time.Time, err error) {
	lock, err := c[rand.N(len(c))](ctx, orderKey())
	if err != nil {
		return granted, err
	}

	granted = time.Now()
	time.Sleep(holdTime)
	return granted, lock.Release(ctx)
}
