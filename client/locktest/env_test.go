package locktest_test

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

func TestNewForEnvIgnoresATeamsVariablesUntilTheTestEnds(t *testing.T) {
	t.Setenv("LOCK_TLS", "true")
	t.Setenv("LOCK_TLS_CA", filepath.Join(t.TempDir(), "missing.pem"))
	t.Setenv("LOCK_ACCESS_TOKEN", strings.Repeat("s", 32))

	synctest.Test(t, func(t *testing.T) {
		locktest.NewForEnv(t).Hold("k")
		if _, err := client.NewFromEnv(client.WithHook(nil)); err == nil {
			t.Error("an invalid option was accepted")
		}
		locks, err := client.NewFromEnv()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := locks.Acquire(t.Context(), "k", client.WithWait(time.Minute)); !errors.Is(err, client.ErrTimeout) {
			t.Errorf("got %v, want a timeout", err)
		}
	})

	if _, err := client.NewFromEnv(); err == nil || !strings.Contains(err.Error(), "missing.pem") {
		t.Errorf("after the test: got %v, want an error about the CA", err)
	}
}

func TestNewForEnvStopsNewCallsOfAnEarlierClientFromTheEnvironment(t *testing.T) {
	ctx := t.Context()
	cluster := locktest.New(t, locktest.WithPort(0))
	t.Setenv("LOCK_ADDR", cluster.Addr())
	patient := client.WithUnavailableAfter(time.Minute)
	open := func(c *client.Client, err error) *client.Client {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close(context.Background()) })
		return c
	}
	earlier := open(client.NewFromEnv(patient))
	explicit := open(client.New([]string{cluster.Addr()}, patient))
	held := fixture{t, cluster, earlier}.acquire(client.WithLease(time.Hour))

	t.Run("with the fake", func(t *testing.T) {
		locktest.NewForEnv(t)
		errorOf := func(_ any, err error) error { return err }
		for call, err := range map[string]error{
			"Do":         earlier.Do(ctx, "job", func(context.Context) error { return nil }),
			"AcquireAll": errorOf(earlier.AcquireAll(ctx, []string{"a", "b"})),
			"AcquireAny": errorOf(earlier.AcquireAny(ctx, []string{"c", "d"})),
			"Query":      errorOf(earlier.Query(ctx, "k")),
			"Renew":      earlier.Renew(ctx, "k", held.Token(), time.Hour),
			"Release":    earlier.Release(ctx, "k", held.Token()),
		} {
			if err == nil || !strings.Contains(err.Error(), "before locktest.NewForEnv") {
				t.Errorf("%s: got %v, want the remedy", call, err)
			}
		}

		f := fixture{t, cluster, explicit}
		f.wantHolder(held.Token())
		f.want(held.Renew(ctx, time.Hour), nil)
		f.want(held.Release(ctx), nil)
	})

	fixture{t, cluster, earlier}.acquire()
}

func TestServerAllowsTheAtLeastTimesOfAClusterFromInit(t *testing.T) {
	const limit = 14 * 24 * time.Hour
	everywhere(t, func(f fixture) {
		_, err := f.locks.TryAcquire(f.Context(), "k", client.WithAtLeast(limit+time.Second))
		f.want(err, client.CodeBadLease)
		f.acquire(client.WithAtLeast(limit))
	})
}
