//go:build unix

package replicas

import (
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
	// summarized is the greatest token that Settle has counted.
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

// Change describes what has happened between two even states.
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
func (g *Group) Settle(ctx context.Context) (change Change, err error) {
	err = poll.Within(ctx, g.Lease+2*poll.Timeout, func() error {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.failure != nil {
			return nil
		}
		if err := g.checkEven(); err != nil {
			return err
		}
		change, g.failure = g.summarize()
		return nil
	})

	g.mu.Lock()
	defer g.mu.Unlock()
	return change, errors.Join(err, g.failure)
}

func (g *Group) checkEven() error {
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
			return fmt.Errorf("%s works on %s, although it has left or the key has another worker", h.replica, h.key)
		}
		served[h.key] = true
		loads[h.replica]++
	}

	sorted := slices.Sorted(maps.Values(loads))
	if len(served) != g.Keys || sorted[len(sorted)-1]-sorted[0] > 1 {
		return fmt.Errorf("%d of %d keys have a worker, with the loads %v", len(served), g.Keys, loads)
	}
	return nil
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

// Close kills all processes.
func (g *Group) Close() {
	for _, r := range g.replicas {
		r.Kill()
	}
}
