package client_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/effort"
)

var stressSeed = flag.Uint64("stress.seed", 0, "seed of TestRandomFaultsKeepExclusionAndLeakNothing; 0 plays the fixed seeds")

// stress runs many goroutines against a cluster with random faults. It checks that every operation
// returns a documented error, that no key has two holders, and that nothing leaks.
type stress struct {
	*fixture
	random *rand.Rand
	mu     sync.Mutex
	// faultPercent is the percentage of requests that get a fault.
	faultPercent int
	// holders maps each key to the lock that a worker believes it holds.
	holders map[string]*client.Lock
	// tokens maps each key to its greatest token so far.
	tokens  map[string]uint64
	granted atomic.Int64
}

func newStress(fx *fixture, seed uint64) *stress {
	return &stress{
		fixture: fx, random: rand.New(rand.NewPCG(seed, 0)), faultPercent: []int{1, 2, 4}[seed%3],
		holders: make(map[string]*client.Lock), tokens: make(map[string]uint64),
	}
}

func (s *stress) chance(percent int) bool { return s.intN(100) < percent }

func (s *stress) intN(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.random.IntN(n)
}

// randomFault is a hook that injects faults. It never delays a grant, because the client could then
// only guess when the lease began. Other tests cover that case.
func (s *stress) randomFault(_ *session, r *wire.Request) action {
	if !s.chance(s.faultPercent) || r.Op == wire.OpGiveUp {
		return action{}
	}
	act := []action{
		{resetBefore: true}, {resetAfter: true}, {resetBefore: true}, {resetAfter: true},
		{delay: time.Duration(1+s.intN(800)) * time.Millisecond},
	}[s.intN(5)]
	if r.Op == wire.OpAcquire {
		act.delay = 0
	}
	return act
}

// addHolder records a new holder and checks it against the previous one.
func (s *stress) addHolder(lock *client.Lock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.granted.Add(1)
	if other := s.holders[lock.Key()]; other != nil && other.Err() == nil && lock.Err() == nil {
		s.t.Errorf("key %q is held by tokens %d and %d", lock.Key(), other.Token(), lock.Token())
		s.locked(func() { s.history.printKey(lock.Key()) })
	}
	if last := s.tokens[lock.Key()]; lock.Token() <= last {
		s.t.Errorf("key %q: got token %d, want more than %d", lock.Key(), lock.Token(), last)
	}
	s.holders[lock.Key()], s.tokens[lock.Key()] = lock, lock.Token()
}

func (s *stress) removeHolder(lock *client.Lock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holders[lock.Key()] == lock {
		delete(s.holders, lock.Key())
	}
}

// work repeatedly acquires and releases random keys with random options.
func (s *stress) work(c *client.Client, rounds int) {
	for range rounds {
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Duration(1+s.intN(20_000))*time.Millisecond)
		if s.chance(20) {
			time.AfterFunc(time.Duration(s.intN(2000))*time.Millisecond, cancel)
		}
		lock, err := c.Acquire(ctx, fmt.Sprint("key ", s.intN(40)), s.options()...)
		if err == nil {
			s.use(ctx, lock)
		} else if !isDocumented(err) {
			s.t.Errorf("acquire: %v", err)
		}
		cancel()
	}
}

func (s *stress) options() []client.LockOption {
	return [][]client.LockOption{
		nil, nil,
		{client.WithWait(time.Duration(1+s.intN(3000)) * time.Millisecond)},
		{client.WithoutWait()},
		{client.WithLease(time.Duration(2000+s.intN(5000)) * time.Millisecond)},
	}[s.intN(5)]
}

func (s *stress) use(ctx context.Context, lock *client.Lock) {
	s.addHolder(s.track(lock))
	time.Sleep(time.Duration(s.intN(300)) * time.Millisecond)
	if s.chance(10) {
		if err := lock.Renew(ctx, 10*time.Second); err != nil && !isDocumented(err) {
			s.t.Errorf("keep: %v", err)
		}
	}
	s.removeHolder(lock)
	if err := lock.Release(ctx); err != nil && !isDocumented(err) {
		s.t.Errorf("release: %v", err)
	}
}

// isDocumented reports whether an operation may return err under network faults.
func isDocumented(err error) bool {
	for _, target := range []error{
		client.ErrTimeout, client.ErrUnavailable, client.ErrLost, client.ErrNotHeld,
		context.Canceled, context.DeadlineExceeded,
	} {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// disruptCluster changes the active node, breaks connections and restarts nodes at random.
func (s *stress) disruptCluster(done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Duration(100+s.intN(2000)) * time.Millisecond):
		}
		addr := []string{nodeA, nodeB}[s.intN(2)]
		switch s.intN(4) {
		case 0:
			s.activate(addr)
		case 1:
			s.reset(addr)
		case 2:
			s.stop(addr)
			time.Sleep(time.Duration(s.intN(2000)) * time.Millisecond)
			s.start(addr)
		case 3:
			for _, l := range s.openLinks(addr) {
				l.blackhole()
			}
		}
	}
}

func TestRandomFaultsKeepExclusionAndLeakNothing(t *testing.T) {
	t.Parallel()
	seeds := effort.Of([]uint64{2}, []uint64{1, 2, 3})
	if *stressSeed != 0 {
		seeds = []uint64{*stressSeed}
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runStress(t, seed) })
	}
}

func runStress(t *testing.T, seed uint64) {
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		t.Logf("seed %d", seed)
		s := newStress(fx, seed)
		fx.intercept("", s.randomFault)
		clients := []*client.Client{fx.client([]string{nodeA, nodeB}), fx.client([]string{nodeB, nodeA})}
		var workers sync.WaitGroup
		for i := range scaled(200, 20) {
			workers.Go(func() { s.work(clients[i%2], 15) })
		}
		done := make(chan struct{})
		go s.disruptCluster(done)
		workers.Wait()
		close(done)
		fx.intercept("", nil)
		fx.acceptAll()
		time.Sleep(time.Minute) // let the background releases finish
		t.Logf("%d grants, %+v, %+v", s.granted.Load(), clients[0].Stats(), clients[1].Stats())
		// The number depends on the faults and can be as low as a few dozen.
		if s.granted.Load() == 0 {
			t.Error("no grant in any round: nothing was tested")
		}
	})
}
