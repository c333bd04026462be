package locktest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

func TestHarnessControlsLocksButNotContexts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := locktest.New(t)
		server.Advance(time.Hour)
		locks, lock, began := server.NewClient(), server.Hold("k"), time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		result := make(chan error)
		go func() {
			_, err := locks.Acquire(ctx, "k")
			result <- err
		}()
		server.Advance(time.Minute)
		if err := <-result; !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
			t.Errorf("got %v after %s, want the context's error after 1s", err, time.Since(began))
		}
		server.Lose("k")
		if !errors.Is(lock.Err(), client.ErrNotHeld) {
			t.Errorf("after Lose: %v", lock.Err())
		}
		server.Disconnect()
		if _, err := locks.Query(t.Context(), "k"); !errors.Is(err, client.ErrUnavailable) || locks.Stats().Unavailable != 1 {
			t.Errorf("during an outage: %v, %+v", err, locks.Stats())
		}
	})
}

func TestCancelEndsAcquireWhileHarnessClockStandsStill(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := locktest.New(t)
		server.Hold("k")
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, cancel)
		locks, got, began := server.NewClient(), make(chan error, 1), time.Now()
		go func() {
			_, err := locks.Acquire(ctx, "k")
			got <- err
		}()
		select {
		case err := <-got:
			if !errors.Is(err, context.Canceled) || time.Since(began) != time.Millisecond {
				t.Errorf("got %v after %s, want the context's error after 1ms", err, time.Since(began))
			}
		case <-time.After(time.Second):
			t.Error("the acquire ignores its context")
		}
	})
}

func TestOneClientHoldsAKeySeveralTimes(t *testing.T) {
	everywhere(t, func(f fixture) {
		var locks [4]*client.Lock
		for i := range locks {
			locks[i] = f.acquire(client.Limit(4))
		}
		if _, err := f.locks.TryAcquire(f.Context(), "k", client.Shared()); err == nil || !strings.Contains(err.Error(), "and by 3 more") {
			f.Errorf("got %v, want an error that counts the holders", err)
		}
		f.want(locks[0].Release(f.Context()), nil)
		f.want(f.locks.Release(f.Context(), "k", locks[2].Token()), nil)
		f.Advance(time.Minute)
		for i, want := range []error{client.ErrReleased, nil, client.ErrTaken, nil} {
			f.want(locks[i].Err(), want)
		}
		f.want(f.locks.Close(f.Context()), nil)
		_, err := f.NewClient().TryAcquire(f.Context(), "k")
		f.want(err, nil)
	})
}
