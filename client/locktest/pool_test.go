package locktest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

var twoGPUs = []string{"gpu/0", "gpu/1"}

func TestPoolWaiterGetsAMemberAtTheEndOfItsLease(t *testing.T) {
	t.Parallel()
	s := locktest.New(t)
	s.Hold("gpu/0")
	s.Hold("gpu/1", client.WithLease(time.Minute), client.WithoutRenewal())
	want := s.Now().Add(time.Minute + client.DefaultLease)

	granted := make(chan *client.Lock, 1)
	go func() {
		l, _ := s.NewClient().AcquireAny(t.Context(), twoGPUs, client.WithoutRenewal())
		granted <- l
	}()
	s.AwaitPoolWaiters(twoGPUs, 1)
	s.Advance(70 * time.Second)

	if l := <-granted; l == nil || l.Key() != "gpu/1" || !l.Deadline().Equal(want) {
		t.Errorf("got %+v, want gpu/1 until %s", l, want)
	}
}

func TestConcurrentTriesEachGetAMemberOfTheLargestPool(t *testing.T) {
	t.Parallel()
	locks := locktest.New(t).NewClient()
	keys := make([]string, client.MaxMembers)
	for i := range keys {
		keys[i] = fmt.Sprintf("%01024d", i)
	}

	var tries sync.WaitGroup
	for range 8 {
		tries.Go(func() {
			if _, err := locks.AcquireSome(t.Context(), keys, len(keys)/8, client.WithoutWait()); err != nil {
				t.Error(err)
			}
		})
	}
	tries.Wait()
}

func TestOverlappingPoolsNeitherDeadlockNorShareAMember(t *testing.T) {
	t.Parallel()
	s := locktest.New(t, locktest.WithSystemClock())
	var inUse sync.Map
	work := func(ctx context.Context) error {
		for _, key := range client.KeysFrom(ctx) {
			if _, busy := inUse.LoadOrStore(key, true); busy {
				return fmt.Errorf("%s has two holders", key)
			}
			defer inUse.Delete(key)
		}
		return nil
	}

	var callers sync.WaitGroup
	for i := range 8 {
		locks := s.NewClient()
		keys := [][]string{{"a", "b"}, {"b", "c"}, {"c", "a"}, {"a", "b", "c"}}[i%4]
		callers.Go(func() {
			for round := range 100 {
				if err := locks.DoSome(t.Context(), keys, 1+round%len(keys), work, client.WithWait(time.Minute)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
}

func TestMemberThatIsExcludedDuringTheWaitIsNotGranted(t *testing.T) {
	t.Parallel()
	s := locktest.New(t)
	s.Hold("gpu/0")
	s.Hold("gpu/1", client.WithLease(time.Minute), client.WithoutRenewal())
	var limit atomic.Int32
	limit.Store(1)

	ended := make(chan error, 1)
	go func() {
		_, err := s.NewClient().AcquireAny(t.Context(), twoGPUs, client.WithMemberLimits(func(string) int { return int(limit.Load()) }))
		ended <- err
	}()
	s.AwaitPoolWaiters(twoGPUs, 1)
	limit.Store(0)
	s.Advance(time.Minute)

	if err := <-ended; !errors.Is(err, client.ErrTooFewMembers) {
		t.Errorf("got %v, want ErrTooFewMembers", err)
	}
}

func TestBoundedQueueRefusesTheSecondWaiterAndServesTheFirst(t *testing.T) {
	t.Parallel()
	s := locktest.New(t)
	s.Hold("k", client.WithLease(time.Minute), client.WithoutRenewal())
	acquire := func() error {
		_, err := s.NewClient().Acquire(t.Context(), "k", client.WithMaxQueue(1), client.WithOffer())
		return err
	}

	first := make(chan error, 1)
	go func() { first <- acquire() }()
	s.AwaitWaiters("k", 1)
	if err := acquire(); !errors.Is(err, client.CodeQueueFull) {
		t.Errorf("got %v, want queue-full", err)
	}

	s.Advance(time.Minute)
	if err := <-first; err != nil {
		t.Error(err)
	}
}
