// These tests of package client are here, because "go mod tidy" in a user's module fetches what its tests import.

package locktest_test

import (
	"context"
	"errors"
	"maps"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

type body = func(context.Context) error

// blocksOf returns each way to run a function under key.
func blocksOf(c *client.Client, key string) map[string]func(context.Context, body) error {
	keys := []string{key, key + "/other"}
	return map[string]func(context.Context, body) error{
		"Do":     func(ctx context.Context, fn body) error { return c.Do(ctx, key, fn) },
		"DoAll":  func(ctx context.Context, fn body) error { return c.DoAll(ctx, keys, fn) },
		"DoAny":  func(ctx context.Context, fn body) error { return c.DoAny(ctx, keys[:1], fn) },
		"DoSome": func(ctx context.Context, fn body) error { return c.DoSome(ctx, keys, 2, fn) },
	}
}

// handlesOf returns each way to run a function with the context of a handle of key.
func handlesOf(c *client.Client, key string) map[string]func(context.Context, body) error {
	return map[string]func(context.Context, body) error{
		"Acquire": func(ctx context.Context, fn body) error {
			lock, err := c.Acquire(ctx, key)
			if err != nil {
				return err
			}
			return errors.Join(fn(lock.Context()), lock.Release(ctx))
		},
		"AcquireAll": func(ctx context.Context, fn body) error {
			locks, err := c.AcquireAll(ctx, []string{key, key + "/other"})
			if err != nil {
				return err
			}
			return errors.Join(fn(locks.Context()), locks.Release(ctx))
		},
	}
}

// After a pause, the inner grant can come before the timer that cancels the outer context.
// WithoutCancel stands in for that late timer.
func TestInnerFunctionDoesNotStartUnderALostLock(t *testing.T) {
	t.Parallel()
	server := locktest.New(t)
	c := server.NewClient()
	outers := blocksOf(c, "customer")
	maps.Copy(outers, handlesOf(c, "customer"))

	for outerName, outer := range outers {
		for innerName, inner := range blocksOf(server.NewClient(), "cap") {
			var innerErr error
			_ = outer(t.Context(), func(ctx context.Context) error {
				return c.Do(context.WithoutCancel(ctx), "between", func(ctx context.Context) error {
					server.Lose("customer")
					innerErr = inner(ctx, func(context.Context) error {
						t.Errorf("%s started under the lost lock of %s", innerName, outerName)
						return nil
					})
					return nil
				})
			})

			if lost, ok := errors.AsType[*client.LostError](innerErr); !ok || lost.Key != "customer" {
				t.Errorf("%s in %s: got %v, want the loss of the outer lock", innerName, outerName, innerErr)
			}
			if status, err := c.Query(t.Context(), "cap"); err != nil || status.Token != 0 {
				t.Errorf("%s in %s: got %+v (%v), want a free inner key", innerName, outerName, status, err)
			}
		}
	}
}

func TestWorkThatOutlivesALostLockCanTakeAnother(t *testing.T) {
	t.Parallel()
	server := locktest.New(t)
	c := server.NewClient()
	outers := blocksOf(c, "customer")
	maps.Copy(outers, handlesOf(c, "customer"))

	for name, outer := range outers {
		var detached context.Context
		_ = outer(t.Context(), func(ctx context.Context) error {
			detached = context.WithoutCancel(ctx)
			server.Lose("customer")
			return nil
		})
		if err := c.Do(detached, "cap", func(context.Context) error { return nil }); err != nil {
			t.Errorf("after %s: %v", name, err)
		}
	}
}
