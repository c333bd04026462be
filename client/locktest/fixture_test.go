package locktest_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

// fixture is a server with one client. The key is always "k".
type fixture struct {
	*testing.T
	*locktest.Server
	locks *client.Client
}

// everywhere runs test outside and inside a synctest bubble.
func everywhere(t *testing.T, test func(f fixture)) {
	t.Parallel()
	run := func(t *testing.T) {
		server := locktest.New(t)
		test(fixture{t, server, server.NewClient()})
	}
	t.Run("plain", run)
	t.Run("bubble", func(t *testing.T) { synctest.Test(t, run) })
}

func (f fixture) acquire(opts ...client.LockOption) *client.Lock {
	f.Helper()
	lock, err := f.locks.TryAcquire(f.Context(), "k", opts...)
	f.want(err, nil)
	return lock
}

// enqueue adds a waiter. The returned function waits for its result, which must match want.
func (f fixture) enqueue(opts ...client.LockOption) func(want error) *client.Lock {
	var lock *client.Lock
	before, result := f.status().Waiters, make(chan error, 1)
	go func() {
		var err error
		lock, err = f.NewClient().Acquire(f.Context(), "k", opts...)
		result <- err
	}()
	f.AwaitWaiters("k", before+1)
	return func(want error) *client.Lock {
		f.Helper()
		f.want(<-result, want)
		return lock
	}
}

func (f fixture) status() client.Status {
	f.Helper()
	status, err := f.locks.Query(f.Context(), "k")
	f.want(err, nil)
	return status
}

func (f fixture) want(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Fatalf("got error %v, want %v", err, want)
	}
}

func (f fixture) wantHolder(token uint64) {
	f.Helper()
	if got := f.status().Token; got != token {
		f.Fatalf("the key has the token %d, want %d", got, token)
	}
}

// wantEnded checks Done first, because Err itself ends an expired lock.
func (f fixture) wantEnded(lock *client.Lock, want error) {
	f.Helper()
	select {
	case <-lock.Done():
		f.want(lock.Err(), want)
	default:
		f.Fatalf("the lock has not ended, want %v", want)
	}
}
