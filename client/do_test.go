package client_test

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

var errWork = errors.New("the work failed")

func TestDoHoldsTheLockWhileItRuns(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for _, want := range []error{nil, errWork} {
			err := c.Do(t.Context(), "k", func(ctx context.Context) error {
				time.Sleep(time.Minute)
				if token, _ := fx.holder("k"); token == 0 || ctx.Err() != nil {
					t.Errorf("got holder %d and context error %v, want a holder and nil", token, ctx.Err())
				}
				return want
			})
			if !errors.Is(err, want) || want == nil && err != nil {
				t.Errorf("got %v, want %v", err, want)
			}
			fx.checkIdle("after Do")
		}
	})
}

func TestDoDoesNotRunWithoutTheLock(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Hour)
		err := c.Do(t.Context(), "k", func(context.Context) error {
			t.Error("Do ran its function")
			return nil
		}, client.WithWait(time.Second))
		checkIs(t, err, client.ErrTimeout)
		fx.free("k")
	})
}

func TestDoCancelsTheWorkOnLoss(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		err := c.Do(t.Context(), "k", func(ctx context.Context) error {
			fx.blackhole(nodeA)
			<-ctx.Done()
			checkIs(t, context.Cause(ctx), client.ErrLost, client.ErrLeaseOver)
			fx.start(nodeA)
			time.Sleep(time.Minute)
			return errWork
		})
		checkIs(t, err, client.ErrLost, errWork)
	})
}

func TestDoReportsLossThatWorkIgnored(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		err := c.Do(t.Context(), "k", func(context.Context) error {
			fx.free("k")
			time.Sleep(time.Minute)
			return nil
		})
		checkIs(t, err, client.ErrLost)
	})
}

// Guards against the bug in https://github.com/hashicorp/consul/issues/2022
func TestDoHoldsLockUntilWorkReturns(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		ctx, cancel := context.WithCancel(t.Context())
		err := c.Do(ctx, "k", func(ctx context.Context) error {
			cancel()
			<-ctx.Done()
			time.Sleep(time.Minute)
			if token, _ := fx.holder("k"); token == 0 {
				t.Error("the lock was released before the work returned")
			}
			return ctx.Err()
		})
		checkIs(t, err, context.Canceled)
		fx.checkIdle("after Do")
	})
}

// Guards against the bug in https://github.com/hashicorp/consul/issues/797
func TestDoReleasesAfterPanicOrGoexit(t *testing.T) {
	t.Parallel()
	for name, work := range map[string]func(context.Context) error{
		"panic":  func(context.Context) error { panic("work") },
		"goexit": func(context.Context) error { runtime.Goexit(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				ended := make(chan any, 1)
				go func() {
					defer func() { ended <- recover() }()
					_ = c.Do(t.Context(), "k", work)
				}()
				if r := <-ended; (name == "panic") != (r == "work") {
					t.Errorf("recovered %v, want only the panic of the work", r)
				}
				fx.checkIdle("after Do")
				time.Sleep(time.Minute)
				if n := len(fx.requests(wire.OpKeep)); n != 0 {
					t.Errorf("%d renewals after the end", n)
				}
			})
		})
	}
}

func TestDoReturnsErrorOfWorkIfReleaseFails(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		err := c.Do(t.Context(), "k", func(context.Context) error {
			fx.stop(nodeA)
			return errWork
		})
		checkIs(t, err, errWork)
		time.Sleep(time.Minute)
	})
}
