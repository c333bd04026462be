package client_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestHookSeesTheLifeOfEachLock(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		var events, second logRecorder
		start := time.Now()
		c := fx.client([]string{nodeA}, client.WithHook(func(ctx context.Context, e client.Event) {
			checkEqual(t, "context", ctx, t.Context())
			events.add(fmt.Sprintf("%s %s %d at %s for %s ok=%t", e.Kind, e.Key, e.Token&0xff, e.Start.Sub(start), e.Duration, e.Err == nil))
		}), client.WithHook(func(context.Context, client.Event) { second.add("") }))
		time.Sleep(time.Second)
		fx.hold("a", time.Second)
		_, _ = c.TryAcquire(t.Context(), "a")
		lock := fx.acquire(c, "a")
		fx.intercept("", sequence(wire.OpKeep, served, ignored, served))
		time.Sleep(19500 * time.Millisecond)
		fx.release(lock) // interrupts the second renewal
		fx.acquire(c, "b")
		fx.free("b")
		time.Sleep(time.Minute)
		checkEqual(t, "events of the second hook", second.len(), events.len())
		checkEqual(t, "events", strings.Join(events.lines, "\n"), `acquire a 0 at 1s for 0s ok=false
acquire a 2 at 1s for 1s ok=true
renew a 2 at 11s for 0s ok=true
hold a 2 at 2s for 19.5s ok=true
release a 2 at 21.5s for 0s ok=true
acquire b 3 at 21.5s for 0s ok=true
hold b 3 at 21.5s for 10s ok=false
renew b 3 at 31.5s for 0s ok=false`)
		_, err := newClient(t, []string{nodeA}, client.WithDialer(fx.dial), client.WithHook(nil))
		checkSays(t, err, "needs a function")
	})
}

func TestLockThatEndsDuringItsAcquireIsReportedInOrder(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		var events logRecorder
		c := fx.client([]string{nodeA}, client.WithHook(func(_ context.Context, e client.Event) {
			if e.Kind == client.EventAcquire {
				time.Sleep(time.Minute)
			}
			events.add(string(e.Kind))
		}))
		lock := fx.acquire(c, "k", client.WithoutRenewal())
		checkIs(t, lock.Release(t.Context()), client.ErrLost)
		checkEqual(t, "events", strings.Join(events.lines, " "), "acquire hold release")
	})
}

func TestPanicInHookIsLoggedAndHarmsNoLock(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		var log logRecorder
		c := fx.client([]string{nodeA}, logTo(log.add), client.WithHook(func(context.Context, client.Event) { panic("hook") }))
		lock := fx.acquire(c, "k")
		time.Sleep(35 * time.Second)
		fx.release(lock)
		checkEqual(t, "log lines for an acquire, three renewals, the hold and a release", log.count("panicked"), 6)
	})
}
