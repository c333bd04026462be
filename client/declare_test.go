package client_test

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestFailedDeclarationWarnsOnceAndKeepsTheLock(t *testing.T) {
	t.Parallel()
	const silence = "deadline exceeded"
	for name, tt := range map[string]struct {
		refusal, reason string
		opts            []client.LockOption
		deadline, delay time.Duration
	}{
		"refusal":        {refusal: "too-many-jobs", reason: "limit of 200"},
		"no answer":      {reason: silence, delay: 5 * time.Second},
		"short lease":    {opts: []client.LockOption{client.WithLease(3 * time.Second)}, reason: silence, delay: time.Second},
		"short at-most":  {opts: []client.LockOption{client.WithAtMost(3 * time.Second)}, reason: silence, delay: time.Second},
		"short deadline": {deadline: 3 * time.Second, reason: silence, delay: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.intercept("", func(_ *session, r *wire.Request) action {
					if r.Monitor != 0 && tt.refusal != "" {
						return action{reply: fmt.Sprintf("E#%d Q %s k", r.Tag, tt.refusal)}
					}
					return action{ignore: r.Monitor != 0}
				})
				var warnings strings.Builder
				log := slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
				c := fx.client([]string{nodeA}, client.WithLogger(log))

				began := time.Now()
				lock, err := c.Acquire(fx.timeout(cmp.Or(tt.deadline, time.Hour)), "k", append(tt.opts, client.WithMonitor(time.Hour))...)
				if err != nil {
					t.Fatal(err)
				}
				checkEqual(t, "delay", time.Since(began), tt.delay)
				checkEqual(t, "warnings", strings.Count(warnings.String(), "\n"), 1)
				checkSays(t, errors.New(warnings.String()), tt.reason)
				fx.release(lock)
			})
		})
	}
}

// The other languages reject it too. Only the command has a use for it.
func TestLibraryDoesNotMonitorAPoolOfOneKey(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		_, err := fx.client([]string{nodeA}).AcquireAny(fx.timeout(time.Hour), []string{"k"}, client.WithMonitor(time.Hour))
		if err == nil || !strings.Contains(err.Error(), "a pool cannot be monitored") {
			t.Errorf("got %v, want a rejection", err)
		}
	})
}
