package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// rotation is the number of batches after which a connection uses its keys again. So 8 × 64 uses
// 32,768 keys, which do not fit in a core's own cache.
const rotation = 64

// A locker is one connection of the ordinary load generator. Each call sends a batch of requests,
// blocks until all are answered, and checks the replies.
type locker interface {
	// acquire returns the token of one of the grants, or nil if the product has no tokens.
	acquire(keys []string) (token, error)
	// release takes the keys of the last acquire.
	release(keys []string) error
}

// token is a fencing token in decimal, so that checking and sending it needs no conversion.
type token []byte

// advance sets t to next, and reports whether that is a greater number. If not, t is unchanged.
func (t *token) advance(next token) bool {
	if cmp.Or(cmp.Compare(len(next), len(*t)), bytes.Compare(next, *t)) <= 0 || next[0] < '1' || next[0] > '9' {
		return false
	}
	*t = append((*t)[:0], next...)
	return true
}

// A contest checks the clients that compete for one key.
type contest struct {
	held sync.Mutex
	last token
}

// granted checks a grant before its release is sent. Two holders collide here, or break the order of
// the tokens.
func (c *contest) granted(t token) error {
	if !c.held.TryLock() {
		return errors.New("a key has two holders")
	}
	defer c.held.Unlock()
	if t != nil && !c.last.advance(t) {
		return fmt.Errorf("a key was granted with token %s after token %s", t, c.last)
	}
	return nil
}

// A caller does one step of its work with blocking calls, and returns the number of pairs or requests
// in it. It may record a latency.
type caller func(latency *load.Histogram) (units int, err error)

// A generator prepares a workload on a service, and returns a function that runs it for a while.
type generator func(*suite, *service, load.Workload) (turn, error)

// errUnsupported means that this run leaves a measurement out. Its cell stays empty.
var errUnsupported = errors.New("not measured")

// ordinary is the load generator with a goroutine and blocking calls for each connection.
func ordinary(s *suite, v *service, w load.Workload) (turn, error) {
	contests := make([]contest, max(w.Keys, 1))
	callers := make([]caller, w.Connections*len(contests))
	for i := range callers {
		l, err := v.connect(v, w.Contended)
		if err != nil {
			return nil, err
		}
		if !w.Contended {
			callers[i] = pairsOf(l, keysOf("k", i, 0, rotation*w.InFlight), w.InFlight, nil)
			continue
		}
		key := keysOf("c", i%len(contests), 0, 1)
		if r, ok := l.(*redisLocker); ok && i < len(contests) {
			if err := r.offer(key[0]); err != nil {
				return nil, err
			}
		}
		callers[i] = pairsOf(l, key, 1, &contests[i%len(contests)])
	}
	return s.repeat(v, callers), nil
}

// keysOf returns n keys of a connection, numbered from first.
func keysOf(prefix string, conn, first, n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprintf("%s:%04d:%09d", prefix, conn, first+i)
	}
	return keys
}

// pairsOf returns a caller that acquires and releases the next batch of keys. Its latency is the time
// until the whole batch is granted. c is nil for free keys.
func pairsOf(l locker, keys []string, inFlight int, c *contest) caller {
	next := 0
	return func(latency *load.Histogram) (int, error) {
		batch := keys[next : next+inFlight]
		next = (next + inFlight) % len(keys)
		began := time.Now()
		t, err := l.acquire(batch)
		latency.Add(time.Since(began))
		if err == nil && c != nil {
			err = c.granted(t)
		}
		if err != nil {
			return 0, err
		}
		return inFlight, l.release(batch)
	}
}

// repeat returns a turn in which each caller repeats its step on its own goroutine, at least once.
func (s *suite) repeat(v *service, callers []caller) turn {
	type tally struct {
		units   int
		err     error
		latency load.Histogram
	}
	tallies := make([]tally, len(callers))
	return func(latency *load.Histogram) (sample, error) {
		clear(tallies)
		result, err := v.timed(func() (units float64, elapsed time.Duration, err error) {
			var running sync.WaitGroup
			began := time.Now()
			for i, step := range callers {
				running.Go(func() {
					for t, more := &tallies[i], true; more; more = t.err == nil && time.Since(began) < s.slice {
						var n int
						n, t.err = step(&t.latency)
						t.units += n
					}
				})
			}
			running.Wait()
			elapsed = time.Since(began)
			for i := range tallies {
				units, err = units+float64(tallies[i].units), cmp.Or(err, tallies[i].err)
			}
			return units, elapsed, err
		})
		for i := range tallies {
			latency.Merge(&tallies[i].latency)
		}
		if err != nil {
			return nil, err
		}
		return result, awaitRest(v.cpuTime)
	}
}

// timed runs work, and returns its rate and the service's CPU time for each unit.
func (v *service) timed(work func() (units float64, elapsed time.Duration, err error)) (sample, error) {
	before, err := v.cpuTime()
	if err != nil {
		return nil, err
	}
	units, elapsed, err := work()
	if err != nil {
		return nil, err
	}
	after, err := v.cpuTime()
	return sample{perSecond: units / elapsed.Seconds(), cpuMicros: 1e6 * (after - before).Seconds() / units}, err
}
