//go:build unix

package replicas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// Group holds the replicas of one spread. Only one goroutine may use a group and its replicas.
type Group struct {
	// Name is the spread's group, and begins its keys. Groups with different names can share servers.
	Name string
	// Addrs are the lock servers.
	Addrs []string
	// Keys is the number of keys.
	Keys int
	// Lease and Interval are the options of each replica.
	Lease, Interval time.Duration

	replicas []*Replica

	mu sync.Mutex
	// holds has all calls of the work by their tokens.
	holds map[uint64]*hold
	// summarized is the greatest token that a change has counted.
	summarized uint64
	// failure is the first line that a driver should not have printed.
	failure error
}

// hold is one call of the work.
type hold struct {
	replica *Replica
	key     string
	// until is when the work was told to stop, or its process was killed or frozen. It is zero before that.
	from, until time.Time
	told        bool
}

// Change describes what has happened between two states in which every key has a worker.
type Change struct {
	// Moves is how often a key got a new worker, and Finished when the last one did.
	Moves    int
	Finished time.Time
	// LongestGap is the longest time between two workers of one key.
	LongestGap time.Duration
}

// Settle waits until each key has one worker, and the loads of the members differ by at most one. It returns
// the change since its last call. It fails if two replicas have worked on one key at once, unless the first of
// them was frozen.
func (g *Group) Settle(ctx context.Context) (Change, error) {
	return g.await(ctx, func() error {
		loads, err := g.loads()
		if err == nil && slices.Max(loads)-slices.Min(loads) > 1 {
			return fmt.Errorf("the loads %v are uneven", loads)
		}
		return err
	})
}

// AwaitServed is like [Group.Settle], but accepts any loads.
func (g *Group) AwaitServed(ctx context.Context) (Change, error) {
	return g.await(ctx, func() error {
		_, err := g.loads()
		return err
	})
}

// AwaitSuccessor is like [Group.AwaitServed], but first waits until the work with a token has been told to stop.
func (g *Group) AwaitSuccessor(ctx context.Context, token uint64) (Change, error) {
	return g.await(ctx, func() error {
		if h := g.holds[token]; !h.told {
			return fmt.Errorf("%s still works on %s", h.replica, h.key)
		}
		_, err := g.loads()
		return err
	})
}

// await polls check under the mutex, and returns the change since its last call.
func (g *Group) await(ctx context.Context, check func() error) (change Change, err error) {
	err = poll.Within(ctx, g.Lease+2*poll.Timeout, func() error {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.failure != nil {
			return nil
		}
		if err := check(); err != nil {
			return err
		}
		change, g.failure = g.summarize()
		return nil
	})

	g.mu.Lock()
	defer g.mu.Unlock()
	return change, errors.Join(err, g.failure)
}

// loads returns the number of keys of each member. It fails unless every key has one worker.
func (g *Group) loads() ([]int, error) {
	loads := map[*Replica]int{}
	for _, r := range g.replicas {
		if r.member {
			loads[r] = 0
		}
	}

	served := map[string]bool{}
	for _, h := range g.holds {
		stoppedBySignal := !h.replica.member && !h.until.IsZero()
		if h.told || stoppedBySignal {
			continue
		}
		if served[h.key] || !h.replica.member {
			return nil, fmt.Errorf("%s works on %s, although it has left or the key has another worker", h.replica, h.key)
		}
		served[h.key] = true
		loads[h.replica]++
	}

	sorted := slices.Sorted(maps.Values(loads))
	if len(served) != g.Keys {
		return nil, fmt.Errorf("%d of %d keys have a worker, with the loads %v", len(served), g.Keys, sorted)
	}
	return sorted, nil
}

func (g *Group) summarize() (change Change, err error) {
	latest := map[string]*hold{}
	for _, token := range slices.Sorted(maps.Keys(g.holds)) {
		h := g.holds[token]
		before := latest[h.key]
		latest[h.key] = h
		if token <= g.summarized {
			continue
		}

		g.summarized = token
		change.Moves++
		if h.from.After(change.Finished) {
			change.Finished = h.from
		}
		if before == nil {
			continue
		}
		if before.until.IsZero() || before.until.After(h.from) {
			return change, fmt.Errorf("%s began on %s at %s, before %s had stopped", h.replica, h.key, h.from, before.replica)
		}
		change.LongestGap = max(change.LongestGap, h.from.Sub(before.until))
	}
	return change, nil
}

// Unserved returns how long the keys have had no worker since a moment, as a sum over all keys.
func (g *Group) Unserved(since time.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	unserved := time.Duration(g.Keys) * now.Sub(since)
	for _, h := range g.holds {
		from, until := max(h.from.Sub(since), 0), cmp.Or(h.until, now).Sub(since)
		unserved -= max(until-from, 0)
	}
	return unserved
}

// Key returns the key with an index, from 0.
func (g *Group) Key(index int) string { return fmt.Sprint(g.Name, "/", index) }

// Close kills all processes.
func (g *Group) Close() {
	for _, r := range g.replicas {
		r.Kill()
	}
}
