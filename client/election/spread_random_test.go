package election_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/client/locktest"
	"github.com/caddylock/caddylock/test/effort"
)

// randomLease leaves a replica that is cut off a margin of 2 seconds, which is longer than any cleanup.
const randomLease = 8 * time.Second

// randomGroup is a spread whose replicas come and go at random.
type randomGroup struct {
	t      *testing.T
	server *locktest.Server
	random *rand.Rand
	keys   []string
	// members are the replicas that run and have a connection, and absent those that are cut off.
	members, absent []*randomReplica

	mu sync.Mutex
	// workers has the worker of each key, and tokens the key's latest token.
	workers map[string]*worker
	tokens  map[string]uint64
	// starts counts the calls of the work.
	starts int
	// idleSince has the keys that have lost their worker, and gaps the longest time until a key had the next.
	idleSince map[string]time.Time
	gaps      map[string]time.Duration
	// fails reports whether the work on a key fails at this moment. It may be nil.
	fails func(key string) bool
}

type randomReplica struct {
	name   string
	locks  *client.Client
	cancel context.CancelFunc
	// cleanup is how long its work takes to stop.
	cleanup time.Duration

	// The group's mutex guards these fields. running has the keys whose work has not returned, even if it hangs.
	running map[string]bool
	crashed bool
	reports int
}

// worker is one call of the work.
type worker struct {
	replica *randomReplica
	// failure makes the work fail.
	failure chan struct{}
	// told reports whether the work was told to stop.
	told bool
	// hang is nil unless the work hangs, and is closed when it may return.
	hang chan struct{}
}

var errDatabase = errors.New("no database")

func (g *randomGroup) work(ctx context.Context, r *randomReplica, key string) error {
	w := g.begin(r, key, client.TokenFrom(ctx))
	if w == nil {
		return errDatabase
	}
	defer g.locked(func() {
		g.dismiss(key, w)
		delete(r.running, key)
	})

	select {
	case <-w.failure:
		return errDatabase
	case <-ctx.Done():
	}

	var hang chan struct{}
	g.locked(func() { hang, w.told = w.hang, true })
	if hang == nil {
		time.Sleep(r.cleanup)
		return ctx.Err()
	}

	g.locked(func() { g.dismiss(key, w) })
	select {
	case <-hang:
	case <-g.t.Context().Done():
	}
	return ctx.Err()
}

// begin records a new worker. It returns nil if the work fails at once.
func (g *randomGroup) begin(r *randomReplica, key string, token uint64) *worker {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.crashed {
		return nil
	}
	if g.workers[key] != nil || r.running[key] || token <= g.tokens[key] {
		g.t.Errorf("%s has a second worker, or its token %d does not exceed %d", key, token, g.tokens[key])
	}
	g.tokens[key] = token
	if g.fails != nil && g.fails(key) {
		return nil
	}

	g.workers[key], r.running[key] = &worker{replica: r, failure: make(chan struct{})}, true
	g.starts++
	if since, idle := g.idleSince[key]; idle {
		g.gaps[key] = max(g.gaps[key], time.Since(since))
		delete(g.idleSince, key)
	}
	return g.workers[key]
}

// dismiss records that a worker no longer serves its key. The caller holds the mutex.
func (g *randomGroup) dismiss(key string, w *worker) {
	if g.workers[key] == w {
		delete(g.workers, key)
		g.idleSince[key] = time.Now()
	}
}

func (g *randomGroup) locked(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

// keysOf returns the sorted keys that a replica serves.
func (g *randomGroup) keysOf(r *randomReplica) (keys []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for key, w := range g.workers {
		if w.replica == r {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

func (g *randomGroup) load(r *randomReplica) int { return len(g.keysOf(r)) }

// takeOne removes a random replica from a list.
func (g *randomGroup) takeOne(list *[]*randomReplica) *randomReplica {
	i := g.random.IntN(len(*list))
	r := (*list)[i]
	*list = slices.Delete(*list, i, i+1)
	return r
}

// change makes one replica join, leave, lose its connection or come back. It returns how many keys must
// move at least, if the spread was even.
func (g *randomGroup) change() (fewestMoves int) {
	choice := g.random.IntN(10)
	switch {
	case choice < 3 && len(g.members) > 1:
		r := g.takeOne(&g.members)
		defer r.cancel()
		return g.load(r)
	case choice < 4 && len(g.members) > 1:
		r := g.takeOne(&g.members)
		g.absent = append(g.absent, r)
		defer g.server.Disconnect(r.locks)
		return g.load(r)
	case choice < 6 && len(g.absent) > 0:
		r := g.takeOne(&g.absent)
		g.server.Reconnect(r.locks)
		g.members = append(g.members, r)
	default:
		g.members = append(g.members, g.start())
	}
	return len(g.keys) / len(g.members)
}

// start starts a replica with a new name, as on another host.
func (g *randomGroup) start() *randomReplica { return g.startAs(fmt.Sprint("r", g.random.Uint32())) }

func (g *randomGroup) startAs(name string) *randomReplica {
	r := &randomReplica{
		name: name, locks: g.server.NewClient(client.WithName(name)),
		cleanup: time.Duration(g.random.IntN(3)) * 700 * time.Millisecond, running: map[string]bool{},
	}
	keys := slices.Clone(g.keys)
	g.random.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	countReport := func(error) { g.locked(func() { r.reports++ }) }
	spread := newSpread(g.t, r.locks, keys, election.WithLease(randomLease), election.WithErrorHandler(countReport))

	ctx, cancel := context.WithCancel(g.t.Context())
	r.cancel = cancel
	g.t.Cleanup(spread.Start(ctx, func(ctx context.Context, key string) error { return g.work(ctx, r, key) }))
	return r
}

// settle waits out a lease and a few intervals, checks that the spread is even, and returns how many
// keys have moved since its last call. It forgets the gaps so far.
func (g *randomGroup) settle() (moves int) {
	time.Sleep(randomLease + 4*time.Second + time.Duration(g.random.IntN(1000))*time.Millisecond)

	var loads []int
	served := 0
	for _, r := range g.members {
		loads = append(loads, g.load(r))
		served += g.load(r)
	}
	if served != len(g.keys) || slices.Max(loads)-slices.Min(loads) > 1 {
		g.t.Fatalf("the loads are %v, want an even spread of %d keys", loads, len(g.keys))
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	moves, g.starts = g.starts, 0
	clear(g.gaps)
	return moves
}

func eachRandomGroup(t *testing.T, test func(*testing.T, *randomGroup)) {
	t.Parallel()
	for seed := range effort.Of[uint64](4, 60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T, server *locktest.Server) {
				random := rand.New(rand.NewPCG(seed, 0))
				test(t, &randomGroup{
					t: t, server: server, random: random, keys: shards([]int{16, 3, 7, 1, 25}[seed%5]),
					workers: map[string]*worker{}, tokens: map[string]uint64{},
					idleSince: map[string]time.Time{}, gaps: map[string]time.Duration{},
				})
			})
		})
	}
}

func TestEachJoinAndLeaveMovesTheFewestKeys(t *testing.T) {
	eachRandomGroup(t, func(t *testing.T, g *randomGroup) {
		for step := range 15 {
			fewest := g.change()
			if moves := g.settle(); moves != fewest {
				t.Fatalf("step %d to %d replicas moved %d keys, want %d", step, len(g.members), moves, fewest)
			}
		}
	})
}

func TestSpreadIsEvenAfterOverlappingChanges(t *testing.T) {
	eachRandomGroup(t, func(_ *testing.T, g *randomGroup) {
		for range 4 {
			for range 5 {
				g.change()
				time.Sleep(time.Duration(g.random.IntN(4)) * 400 * time.Millisecond)
			}
			g.settle()
		}
	})
}
