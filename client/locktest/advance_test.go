package locktest_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

func TestRenewedLockStaysHeld(t *testing.T) {
	everywhere(t, func(f fixture) {
		lock := f.acquire()
		f.Advance(time.Hour + time.Second)
		f.want(lock.Err(), nil)
		if left := f.status().Left; left != 29*time.Second || lock.Deadline().Sub(f.Now()) != left {
			f.Errorf("the server has %s left and the client %s, want 29s", left, lock.Deadline().Sub(f.Now()))
		}
	})
}

// A client sets the timers of new locks again in the background, while this clock keeps moving.
func TestRenewalsStayPunctualWhileTheClockMoves(t *testing.T) {
	t.Parallel()
	server := locktest.New(t)
	locks, began := server.NewClient(), server.Now()
	held := make([]*client.Lock, 300)
	for i := range held {
		var err error
		if held[i], err = locks.TryAcquire(t.Context(), strconv.Itoa(i)); err != nil {
			t.Fatal(err)
		}
	}
	for until := time.Now().Add(200 * time.Millisecond); time.Now().Before(until); {
		server.Advance(time.Nanosecond)
	}
	server.Advance(11 * time.Second)
	for _, lock := range held {
		if got := lock.Deadline().Sub(began); got != 40*time.Second {
			t.Fatalf("the lease of %s ends after %s, want 40s", lock.Key(), got)
		}
	}
}

func TestUnrenewedLockEndsExactlyWithItsLease(t *testing.T) {
	everywhere(t, func(f fixture) {
		for _, lease := range []time.Duration{time.Millisecond, time.Hour} {
			lock := f.acquire(client.WithLease(lease), client.WithoutRenewal())
			f.Advance(lease - 1)
			f.want(lock.Err(), nil)
			f.wantHolder(lock.Token())
			f.Advance(1)
			f.wantEnded(lock, client.ErrLeaseOver)
			f.wantHolder(0)
		}
	})
}

func TestOneAdvancePassesKeyAlongTheQueue(t *testing.T) {
	everywhere(t, func(f fixture) {
		began := f.Now()
		f.Hold("k", client.WithLease(time.Second), client.WithoutRenewal())
		second, third := f.enqueue(client.WithoutRenewal()), f.enqueue()
		f.Advance(10 * time.Minute)
		if ended := second(nil).Deadline().Sub(began); ended != 31*time.Second {
			f.Errorf("the second lease ended after %s, want 31s", ended)
		}
		f.wantHolder(third(nil).Token())
	})
}

func TestWaitTimesOutExactly(t *testing.T) {
	everywhere(t, func(f fixture) {
		f.Hold("k", client.WithLease(time.Hour))
		result := f.enqueue(client.WithWait(time.Hour))
		f.Advance(time.Hour - 1)
		f.AwaitWaiters("k", 1)
		f.Advance(1)
		result(client.ErrTimeout)
	})
}

func TestAtLeastKeepsReleasedKey(t *testing.T) {
	everywhere(t, func(f fixture) {
		lock := f.acquire(client.WithAtLeast(5 * time.Minute))
		f.Advance(time.Minute)
		f.want(lock.Release(f.Context()), nil)
		f.Advance(4*time.Minute - 1)
		f.wantHolder(lock.Token())
		f.Advance(1)
		f.wantHolder(0)
	})
}

func TestAtMostEndsLock(t *testing.T) {
	everywhere(t, func(f fixture) {
		lock := f.acquire(client.WithAtMost(95 * time.Second))
		f.Advance(95*time.Second - 1)
		f.want(lock.Err(), nil)
		f.Advance(1)
		f.wantEnded(lock, client.ErrHeldTooLong)
		f.wantHolder(0)
	})
}

func TestAtMostCountsFromGrantDuringAdvance(t *testing.T) {
	everywhere(t, func(f fixture) {
		f.Hold("k", client.WithAtMost(time.Second))
		for range 20 {
			f.enqueue(client.WithAtMost(time.Second))
		}
		f.Advance(21 * time.Second)
		f.wantHolder(0)
	})
}

func TestAdvanceWhileAcquireAllWaits(t *testing.T) {
	everywhere(t, func(f fixture) {
		f.Hold("k", client.WithoutRenewal())
		f.Hold("z")
		result := make(chan error)
		go func() {
			_, err := f.locks.AcquireAll(f.Context(), []string{"k", "z"}, client.WithWait(time.Minute))
			result <- err
		}()
		f.AwaitWaiters("k", 1)
		f.Advance(time.Minute)
		f.want(<-result, client.ErrTimeout)
		f.wantHolder(0)
	})
}

func TestBusyClientsNeitherStopTheClockNorLoseLocks(t *testing.T) {
	t.Parallel()
	server := locktest.New(t)
	ctx, stop := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	for _, key := range []string{"a", "a", "a", "b", "c"} {
		locks := server.NewClient()
		workers.Go(func() {
			for ctx.Err() == nil {
				if err := locks.Do(t.Context(), key, func(context.Context) error { return nil }); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 10 {
		server.Advance(time.Minute)
	}
	stop()
	workers.Wait()
}

func TestSleepMovesOnlyTheSystemClock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, began := fixture{T: t, Server: locktest.New(t, locktest.WithSystemClock())}, time.Now()
		still := locktest.New(t).Hold("k", client.WithoutRenewal())
		renewed, unrenewed := f.Hold("a"), f.Hold("b", client.WithoutRenewal())
		time.Sleep(20 * time.Second)
		f.Advance(10 * time.Second)
		f.wantEnded(unrenewed, client.ErrLost)
		f.want(renewed.Err(), nil)
		f.want(still.Err(), nil)
		if passed := time.Since(began).Round(time.Millisecond); passed != 30*time.Second {
			t.Errorf("%s have passed, want 30s", passed)
		}
		f.Lose("a")
		f.wantEnded(renewed, client.ErrLost)
	})
}
