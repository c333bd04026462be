package caddymodule

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/poll"
)

// goClient returns a client of the server. It is closed when the test ends.
func (h *home) goClient(opts ...client.Option) *client.Client {
	h.t.Helper()
	c, err := client.New([]string{h.addr}, opts...)
	must(h.t, err)
	h.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		if err := c.Close(ctx); err != nil {
			h.t.Error(err)
		}
	})
	return c
}

// workload is a group of goroutines that contend for a few keys.
type workload struct {
	t       *testing.T
	client  *client.Client
	work    sync.WaitGroup
	stop    chan struct{}
	granted atomic.Int64
	tokens  sync.Map
}

const workloadKeys = 5

// startWorkload calls round repeatedly in each goroutine.
func startWorkload(t *testing.T, c *client.Client, round func(w *workload, key string)) *workload {
	w := &workload{t: t, client: c, stop: make(chan struct{})}
	for i := range 4 * workloadKeys {
		w.work.Go(func() {
			for {
				select {
				case <-w.stop:
					return
				default:
					round(w, fmt.Sprint("key ", i%workloadKeys))
				}
			}
		})
	}
	return w
}

// awaitGrants waits for the given number of further grants.
func (w *workload) awaitGrants(more int64) {
	w.t.Helper()
	want := w.granted.Load() + more
	poll.UntilNil(w.t, func() error {
		if n := w.granted.Load(); n < want {
			return fmt.Errorf("%d locks were granted, want %d", n, want)
		}
		return nil
	})
}

// wantGrantSoon fails the test unless a lock is granted within three seconds in which the server answers.
// It counts its pauses instead of reading the clock, so a machine that stands still uses up only one.
func (w *workload) wantGrantSoon(awaitAnswer func()) {
	w.t.Helper()
	const limit, pause = 3 * time.Second, 10 * time.Millisecond
	before := w.granted.Load()
	for range limit / pause {
		time.Sleep(pause)
		if w.granted.Load() > before {
			return
		}
		awaitAnswer()
	}
	w.t.Errorf("the server has answered new connections for %s, but the client has got no lock", limit)
}

// finish stops the goroutines after their current round.
func (w *workload) finish() {
	close(w.stop)
	w.work.Wait()
}

func (w *workload) recordGrant(l *client.Lock) {
	w.granted.Add(1)
	if _, before := w.tokens.LoadOrStore(l.Token(), true); before {
		w.t.Errorf("token %d was granted twice", l.Token())
	}
}

// wantOneOf fails the test unless err is nil or one of the documented errors.
func (w *workload) wantOneOf(doing string, err error, documented ...error) {
	if err == nil {
		return
	}
	for _, target := range documented {
		if errors.Is(err, target) {
			return
		}
	}
	w.t.Errorf("%s: %v", doing, err)
}

// anyCalls makes every kind of call and accepts only documented errors.
func (w *workload) anyCalls(key string) {
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Second)
	defer cancel()
	over := []error{client.ErrUnavailable, context.DeadlineExceeded}
	_, err := w.client.Query(ctx, key)
	w.wantOneOf("query", err, over...)
	l, err := w.client.Acquire(ctx, key, client.WithWait(time.Second))
	w.wantOneOf("acquire", err, append(over, client.ErrTimeout)...)
	if err != nil {
		return
	}
	w.recordGrant(l)
	w.wantOneOf("keep", l.Renew(ctx, time.Minute), append(over, client.ErrLost)...)
	w.wantOneOf("release", l.Release(ctx), append(over, client.ErrLost)...)
}

// Whether or not a crash loses the locks, calls must return only documented errors, no token may
// repeat, and the client must work normally afterwards.
func TestProcessClientSurvivesCrashes(t *testing.T) {
	t.Parallel()
	forEachJournal(t, []string{"on", "off"}, func(t *testing.T, h *home, config string) {
		p := h.serve(config)
		c := h.goClient(client.WithUnavailableAfter(time.Second))
		w := startWorkload(t, c, (*workload).anyCalls)
		for range 4 {
			w.awaitGrants(100)
			p.Kill()
			p = h.serve(config)
		}
		w.awaitGrants(100)
		w.finish()
		for i := range workloadKeys {
			l, err := c.Acquire(t.Context(), fmt.Sprint("key ", i))
			must(t, err)
			must(t, l.Release(t.Context()))
		}
	})
}

// lockExclusively acquires key and checks that no other goroutine holds it.
func (w *workload) lockExclusively(key string, inside *sync.Map) {
	l, err := w.client.Acquire(w.t.Context(), key)
	if err != nil {
		w.t.Error(err)
		return
	}
	w.recordGrant(l)
	if other, taken := inside.LoadOrStore(key, l.Token()); taken {
		w.t.Errorf("tokens %d and %d hold %q at once", other, l.Token(), key)
	}
	inside.Delete(key)

	// A release waits five seconds for a server, and then goes on in the background. A restart can take longer.
	began := time.Now()
	err = l.Release(w.t.Context())
	outwaited := errors.Is(err, client.ErrUnavailable) && time.Since(began) >= 5*time.Second
	if err != nil && !outwaited {
		w.t.Error(err)
	}
}

func TestProcessRestartIsTransparentToClient(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	config := h.config("reconnect_grace 1m")
	p := h.serve(config)
	c := h.goClient(client.WithUnavailableAfter(time.Hour)) // serve detects a start that hangs.
	kept, err := c.Acquire(t.Context(), "kept")
	must(t, err)
	var inside sync.Map
	w := startWorkload(t, c, func(w *workload, key string) { w.lockExclusively(key, &inside) })
	for range 3 {
		w.awaitGrants(100)
		p.Stop()
		p = h.serve(config)
		w.wantGrantSoon(func() { p.AwaitReady(h.addr) })
	}
	w.awaitGrants(100)
	w.finish()
	must(t, kept.Release(t.Context()))
}

// Connections may end while locks are held, waited for, acquired and released.
func TestProcessMaxConnectionAgeIsTransparentToClient(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	h.serve(h.config("max_connection_age 1s\nclient_timeout 2s\nreconnect_grace 1m"))
	c := h.goClient(client.WithUnavailableAfter(testTimeout), client.WithPing(100*time.Millisecond, testTimeout))
	kept, err := c.Acquire(t.Context(), "kept")
	must(t, err)
	first := make(chan error, 1)
	go func() {
		l, err := c.Acquire(t.Context(), "kept")
		if err == nil {
			err = l.Release(t.Context())
		}
		first <- err
	}()
	var inside sync.Map
	w := startWorkload(t, c, func(w *workload, key string) { w.lockExclusively(key, &inside) })
	poll.UntilNil(t, func() error {
		if n := c.Stats().Connects; n < 12 {
			return fmt.Errorf("got %d connections, want at least 12", n)
		}
		return nil
	})
	w.awaitGrants(100)
	w.finish()
	select {
	case err := <-first:
		t.Fatalf("the waiter returned while the lock was held: %v", err)
	default:
	}
	must(t, kept.Release(t.Context()))
	must(t, <-first)
}

// The holder learns of the loss from the new server's first reply, long before its lease expires.
func TestProcessHolderLearnsOfLossAfterCrash(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	p := h.serve(h.config("journal off"))
	l, err := h.goClient().Acquire(t.Context(), "k", client.WithLease(time.Hour))
	must(t, err)
	p.Kill()
	h.serve(h.config("journal off"))
	if err := l.Renew(t.Context(), time.Hour); !errors.Is(err, client.ErrLost) {
		t.Errorf("Keep after the crash: got %v, want ErrLost", err)
	}
	<-l.Done()
	if !errors.Is(context.Cause(l.Context()), client.ErrLost) || errors.Is(l.Err(), client.ErrLeaseOver) {
		t.Errorf("got cause %v, want ErrLost before the lease expires", context.Cause(l.Context()))
	}
}
