package replication

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/nodetest"
)

// stuckStorage ignores its context and blocks until released is closed.
type stuckStorage struct{ released chan struct{} }

func (s stuckStorage) Store(context.Context, string, []byte) error { return s.wait() }
func (s stuckStorage) Delete(context.Context, string) error        { return s.wait() }

func (s stuckStorage) Load(context.Context, string) ([]byte, error) { return nil, s.wait() }

func (s stuckStorage) wait() error {
	<-s.released
	return nil
}

func TestStuckStorageCannotBlockStartOrShutdown(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		storage := stuckStorage{make(chan struct{})}
		defer close(storage.released)
		begun := time.Now()
		if err := h.node.Start(t.Context(), Settings{Options: DefaultOptions(), Storage: storage, Log: h.log}); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took > store.Timeout || !h.node.Serving() {
			t.Errorf("after %s: serving = %t, want true within the storage timeout", took, h.node.Serving())
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		begun = time.Now()
		err := h.node.Shutdown(ctx)
		if took := time.Since(begun); took > 3*time.Second || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Shutdown took %s and returned %v, want DeadlineExceeded within 3s", took, err)
		}
	})
}

func TestEveryStorageFailureIsRetried(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		for failure := 1; failure <= 3; failure++ {
			time.Sleep(5 * store.RetryInterval / 2) // The retry timer fires with nothing to do.
			h.storage = newFakeStorage()
			h.storage.breakAt("store", "generation", fails)
			h.reload()
			time.Sleep(5 * store.RetryInterval / 2)
			if h.node.Status().StorageError == "" {
				t.Fatalf("failure %d is not in the status", failure)
			}
			h.storage.repair()
			time.Sleep(store.RetryInterval)
			synctest.Wait()
			if got := h.node.Status().StorageError; got != "" || !h.storage.has("generation") {
				t.Fatalf("failure %d was not retried: the status says %q", failure, got)
			}
		}
	})
}

// The retry goroutine does not make these writes, so only its timer can wake it.
func TestStorageFailureAtRoleChangeIsRetried(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *host, *fakePeer){
		"standby": func(t *testing.T, h *host, p *fakePeer) { p.lead(t, h) },
		"active": func(_ *testing.T, _ *host, p *fakePeer) {
			p.events.DialFailed(peerAddr, peer.Refused, syscall.ECONNREFUSED)
		},
	} {
		bubbleRun(t, name, func(t *testing.T) {
			h := patientHost(t)
			h.cluster = clusterOf(peerAddr, selfAddr)
			other := startWithFakePeer(t, h, noLinks{}, h.settings())
			time.Sleep(5 * store.RetryInterval / 2)
			h.storage.breakAt("store", "generation", fails)
			change(t, h, other)
			nodetest.Eventually(t, "the write fails", func() bool { return h.node.Status().StorageError != "" })
			h.storage.repair()
			time.Sleep(store.RetryInterval)
			if !h.storage.has("generation") {
				t.Error("the write was not retried")
			}
		})
	}
}

func TestFailedSaveStillClosesEverything(t *testing.T) {
	t.Parallel()
	for _, how := range []fault{fails, hangs} {
		bubble(t, func(t *testing.T) {
			h := newHost(t)
			h.cluster = clusterOf(selfAddr, peerAddr)
			h.start() // The bubble fails if the dialing goroutine leaks.
			nodetest.Eventually(t, "the node is active", h.node.Serving)
			for _, key := range []string{"a", "b"} {
				h.connectAsync().acquire(t, "600", key)
				h.node.Watch(Watch{Buffer: 10})
			}
			h.storage.breakAt("store", "state", how)
			if h.stop() == nil {
				t.Errorf("the storage %s, but Shutdown returned nil", how)
			}
			h.checkIdle()
		})
	}
}
