package client_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// messageHandler is a slog.Handler that receives only messages. It holds no mutex, so it may sleep.
type messageHandler func(message string)

func (h messageHandler) Enabled(context.Context, slog.Level) bool { return true }
func (h messageHandler) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h messageHandler) WithGroup(string) slog.Handler            { return h }

func (h messageHandler) Handle(_ context.Context, r slog.Record) error {
	h(r.Message)
	return nil
}

func logTo(h messageHandler) client.Option { return client.WithLogger(slog.New(h)) }

// logRecorder records log messages.
type logRecorder struct {
	mu    sync.Mutex
	lines []string
}

func (b *logRecorder) add(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lines = append(b.lines, line)
}

func (b *logRecorder) len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.lines)
}

func (b *logRecorder) count(text string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(strings.Join(b.lines, "\n"), text)
}

// This test runs in real time, because a goroutine that is blocked on a mutex stalls virtual time.
func TestLogHandlerMayUseClient(t *testing.T) {
	t.Parallel()
	var created atomic.Pointer[client.Client]
	useClient := func(string) {
		if c := created.Load(); c != nil {
			_ = c.Stats()
		}
	}
	ready := make(chan struct{})
	refuse := func(context.Context, string, string) (net.Conn, error) {
		<-ready
		return nil, errors.New("connection refused")
	}
	c, err := newClient(t, []string{nodeA}, client.WithDialer(refuse), logTo(useClient), client.WithUnavailableAfter(0))
	if err != nil {
		t.Fatal(err)
	}
	created.Store(c)
	close(ready)
	queried := make(chan error, 1)
	go func() {
		_, err := c.Query(t.Context(), "k")
		queried <- err
	}()
	select {
	case err := <-queried:
		checkIs(t, err, client.ErrUnavailable)
		_ = c.Close(t.Context())
	case <-time.After(time.Minute):
		t.Error("the client is stuck in its own log handler")
	}
}

func TestFailedCancelIsLogged20SecondsAfterLease(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		var log logRecorder
		c := fx.client([]string{nodeA}, logTo(log.add))
		fx.intercept("", sequence(wire.OpAcquire, ignored))
		got := fx.acquireAsync(t.Context(), c, "k", client.WithLease(3*time.Second))
		fx.stop(nodeA)
		checkIs(t, await(t, got).err, client.ErrUnavailable)
		time.Sleep(23*time.Second - 1)
		checkEqual(t, "warnings before the limit", log.count("could not cancel"), 0)
		time.Sleep(2 * time.Nanosecond)
		checkEqual(t, "warnings after the limit", log.count("could not cancel"), 1)
	})
}

func TestUnattendedReleaseIsLoggedOnlyIfItFails(t *testing.T) {
	t.Parallel()
	for name, release := range map[string]func(*fixture, *client.Client){
		"Do": func(fx *fixture, c *client.Client) {
			checkIs(fx.t, c.Do(fx.t.Context(), "k", func(context.Context) error { return nil }), nil)
		},
		"Close": func(fx *fixture, c *client.Client) {
			fx.acquire(c, "k")
			checkIs(fx.t, c.Close(fx.t.Context()), nil)
		},
		"background": func(fx *fixture, c *client.Client) {
			checkIs(fx.t, fx.acquire(c, "k").Release(fx.timeout(time.Millisecond)), context.DeadlineExceeded)
		},
	} {
		for failures, last := range []response{served, denied} {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				var log logRecorder
				fx.intercept("", sequence(wire.OpRelease, ignored, last))
				release(fx, fx.client([]string{nodeA}, logTo(log.add)))
				time.Sleep(client.DefaultLease)
				checkEqual(t, "warnings of "+name, log.count("could not release"), failures)
			})
		}
	}
}

func TestEachOutageIsLoggedOnce(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		var log logRecorder
		c := fx.client([]string{nodeA, nodeB}, logTo(log.add))
		for range 3 {
			fx.stop(nodeB)
			time.Sleep(10 * time.Second)
			fx.start(nodeB)
			time.Sleep(5 * time.Second)
		}
		checkIs(t, c.Close(t.Context()), nil)
		checkEqual(t, "lost connections", log.count("server lost"), 3)
		checkEqual(t, "failed dials", log.count("cannot connect"), 3)
	})
}
