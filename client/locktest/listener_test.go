package locktest_test

import (
	"context"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

// overTCP returns a fixture whose client comes from the environment.
func overTCP(t *testing.T, opts ...client.Option) fixture {
	server := locktest.New(t, locktest.WithPort(0))
	t.Setenv("LOCK_ADDR", server.Addr())

	locks, err := client.NewFromEnv(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = locks.Close(context.Background()) })
	return fixture{t, server, locks}
}

func TestClientOnThePortWaitsForAHolderInMemory(t *testing.T) {
	f := overTCP(t)
	other := f.Hold("k")

	_, err := f.locks.Acquire(t.Context(), "k", client.WithWait(time.Millisecond))
	f.want(err, client.ErrTimeout)

	done := make(chan error, 1)
	go func() { done <- f.locks.Do(t.Context(), "k", func(context.Context) error { return nil }) }()
	f.AwaitWaiters("k", 1)

	f.Lose("k")
	f.wantEnded(other, client.ErrLost)
	f.want(<-done, nil)
}

func TestOutageReachesAClientOnThePort(t *testing.T) {
	f := overTCP(t, client.WithUnavailableAfter(time.Millisecond))
	lock := f.acquire()

	f.Disconnect()
	_, err := f.locks.Query(t.Context(), "k")
	f.want(err, client.ErrUnavailable)

	f.Reconnect()
	f.want(lock.Release(t.Context()), nil)
}
