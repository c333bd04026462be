package client_test

import (
	"context"
	"errors"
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

func TestHarnessLetsCancellationEndAWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := locktest.New(t)
		server.Hold("k")
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		defer time.AfterFunc(2*time.Second, server.Close).Stop()
		if _, err := server.NewClient().Acquire(ctx, "k"); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the context's error", err)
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
			checkIs(t, err, context.Canceled)
			checkEqual(t, "time", time.Since(began), time.Millisecond)
		case <-time.After(time.Second):
			t.Error("the acquire ignores its context")
		}
	})
}
