package locktest_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

func TestLoseEndsAllHoldersAndGrantsTheWaiter(t *testing.T) {
	everywhere(t, func(f fixture) {
		first, second := f.acquire(client.Shared()), f.Hold("k", client.Shared(), client.WithoutRenewal())
		bystander, waiter := f.Hold("another key"), f.enqueue()
		f.Lose("k")
		f.wantEnded(first, client.ErrLost)
		f.wantEnded(second, client.ErrLost)
		f.wantHolder(waiter(nil).Token())
		f.want(bystander.Err(), nil)
	})
}

func TestLoseEndsContextOfDoBeforeItReturns(t *testing.T) {
	everywhere(t, func(f fixture) {
		work := func(ctx context.Context) error {
			f.Lose("k")
			f.want(context.Cause(ctx), client.ErrLost)
			return nil
		}
		for range 120 { // More than the server's limit on guessed tokens.
			f.want(f.locks.Do(f.Context(), "k", work), client.ErrLost)
			f.want(f.locks.DoAll(f.Context(), []string{"a", "k"}, work), client.ErrLost)
		}
	})
}

func TestLockSurvivesOnlyOutagesShorterThanItsLease(t *testing.T) {
	everywhere(t, func(f fixture) {
		lock := f.acquire()
		for range 5 {
			f.Disconnect()
			f.Advance(19 * time.Second)
			f.Reconnect()
			f.Advance(time.Minute)
		}
		waiter := f.enqueue()
		f.Disconnect(f.locks)
		f.Advance(lock.Deadline().Sub(f.Now()) - 1)
		f.want(lock.Err(), nil)
		f.Advance(1)
		f.wantEnded(lock, client.ErrLeaseOver)
		f.Reconnect(f.locks)
		f.wantHolder(waiter(nil).Token())
	})
}

func TestOutageFailsEveryCallButSparesHold(t *testing.T) {
	everywhere(t, func(f fixture) {
		other, waiter := f.Hold("k"), f.enqueue()
		f.Disconnect()
		waiter(client.ErrUnavailable)
		late := f.NewClient(client.WithUnavailableAfter(time.Hour))
		_, err := late.Acquire(f.Context(), "free")
		f.want(err, client.ErrUnavailable)
		f.Advance(time.Minute)
		f.want(other.Release(f.Context()), nil)
		f.Reconnect()
		_, err = late.TryAcquire(f.Context(), "k")
		f.want(err, nil)
	})
}

func TestDisconnectedHolderLearnsOfLossLate(t *testing.T) {
	everywhere(t, func(f fixture) {
		lock := f.acquire()
		f.Disconnect()
		f.Lose("k")
		f.Hold("k")
		f.Reconnect()
		f.want(lock.Err(), nil)
		f.Advance(10 * time.Second)
		f.wantEnded(lock, client.ErrTaken)
	})
}

func TestCloseEndsLocksAndWaitersDuringOutage(t *testing.T) {
	everywhere(t, func(f fixture) {
		lock, waiter := f.acquire(), f.enqueue()
		f.Disconnect(f.locks)
		f.Close()
		f.wantEnded(lock, client.ErrClosed)
		waiter(client.ErrClosed)
	})
}

func TestProductionOptionsAreAccepted(t *testing.T) {
	everywhere(t, func(f fixture) {
		f.locks = f.NewClient(client.WithTLS(new(tls.Config)), client.WithAccessToken(strings.Repeat("x", 30)))
		f.wantHolder(f.acquire().Token())
	})
}

func TestMisuseIsExplained(t *testing.T) {
	t.Parallel()
	for want, misuse := range map[string]func(*locktest.Server){
		"cannot go back":       func(s *locktest.Server) { s.Advance(-1) },
		"is not held":          func(s *locktest.Server) { s.Lose("k") },
		"held by other":        func(s *locktest.Server) { s.Hold("k"); s.Hold("k") },
		"has 0 waiters":        func(s *locktest.Server) { s.AwaitWaiters("k", 1) },
		"not from this server": func(s *locktest.Server) { s.Disconnect(new(client.Client)) },
		"WithLogger needs":     func(s *locktest.Server) { s.NewClient(client.WithLogger(nil)) },
		"the server is closed": func(s *locktest.Server) { s.Close(); s.NewClient() },
	} {
		synctest.Test(t, func(t *testing.T) {
			server := locktest.Start()
			defer server.Close()
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("got the panic %q, want %q", got, want)
				}
			}()
			misuse(server)
		})
	}
}
