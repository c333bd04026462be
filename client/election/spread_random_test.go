package election_test

import (
	"context"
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
	// workers has the replica that works on each key, and tokens the key's latest token.
	workers map[string]*randomReplica
	tokens  map[string]uint64
	// starts counts the calls of the work.
	starts int
}

type randomReplica struct {
	locks  *client.Client
	cancel context.CancelFunc
	// cleanup is how long its work takes to stop.
	cleanup time.Duration
}

func (g *randomGroup) work(ctx context.Context, r *randomReplica, key string) error {
	g.mu.Lock()
	if token := client.TokenFrom(ctx); g.workers[key] != nil || token <= g.tokens[key] {
		g.t.Errorf("%s has a second worker, or its token %d does not exceed %d", key, token, g.tokens[key])
	}
	g.workers[key], g.tokens[key] = r, client.TokenFrom(ctx)
	g.starts++
	g.mu.Unlock()

	<-ctx.Done()
	time.Sleep(r.cleanup)

	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.workers, key)
	return ctx.Err()
}

func (g *randomGroup) load(r *randomReplica) (keys int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, worker := range g.workers {
		if worker == r {
			keys++
		}
	}
	return keys
}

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

func (g *randomGroup) start() *randomReplica {
	r := &randomReplica{locks: g.server.NewClient(), cleanup: time.Duration(g.random.IntN(3)) * 700 * time.Millisecond}
	keys := slices.Clone(g.keys)
	g.random.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	spread := newSpread(g.t, r.locks, keys, election.WithLease(randomLease), election.WithErrorHandler(func(error) {}))

	ctx, cancel := context.WithCancel(g.t.Context())
	r.cancel = cancel
	g.t.Cleanup(spread.Start(ctx, func(ctx context.Context, key string) error { return g.work(ctx, r, key) }))
	return r
}

// settle waits out a lease and a few intervals, checks that the spread is even, and returns how many
// keys have moved since its last call.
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
					workers: map[string]*randomReplica{}, tokens: map[string]uint64{},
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
