package store_test

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/poll"
)

func TestStuckStorageCannotBlockStartOrShutdown(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Storage.BreakAt(memstorage.Any, memstorage.Any, memstorage.Stuck)
		defer h.Storage.Repair()
		begun := time.Now()
		h.Start()
		if took := time.Since(begun); took > store.Timeout || !h.Node.Serving() {
			t.Errorf("after %s: serving = %t, want true within the storage timeout", took, h.Node.Serving())
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		begun = time.Now()
		err := h.Node.Shutdown(ctx)
		if took := time.Since(begun); took > 3*time.Second || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Shutdown took %s and returned %v, want DeadlineExceeded within 3s", took, err)
		}
	})
}

func TestEveryStorageFailureIsRetried(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		for failure := 1; failure <= 3; failure++ {
			time.Sleep(5 * store.RetryInterval / 2) // The retry timer fires with nothing to do.
			h.Storage = new(memstorage.Storage)
			h.Storage.BreakAt("store", "generation", memstorage.Fails)
			h.Reload()
			time.Sleep(5 * store.RetryInterval / 2)
			if h.Node.Status().StorageError == "" {
				t.Fatalf("failure %d is not in the status", failure)
			}
			h.Storage.Repair()
			time.Sleep(store.RetryInterval)
			synctest.Wait()
			if got := h.Node.Status().StorageError; got != "" || !h.Storage.Has("generation") {
				t.Fatalf("failure %d was not retried: the status says %q", failure, got)
			}
		}
	})
}

// The retry goroutine does not make these writes, so only its timer can wake it.
func TestStorageFailureAtRoleChangeIsRetried(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *hosttest.Host, *hosttest.FakePeer){
		"standby": func(t *testing.T, h *hosttest.Host, p *hosttest.FakePeer) { p.Lead(t, h) },
		"active": func(_ *testing.T, _ *hosttest.Host, p *hosttest.FakePeer) {
			p.Events.DialFailed(hosttest.PeerAddr, peer.Refused, syscall.ECONNREFUSED)
		},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := hosttest.PatientHost(t)
			h.Cluster = hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr)
			other := hosttest.StartWithFakePeer(t, h, hosttest.NoLinks{}, h.Settings())
			time.Sleep(5 * store.RetryInterval / 2)
			h.Storage.BreakAt("store", "generation", memstorage.Fails)
			change(t, h, other)
			poll.Until(t, "the write fails", func() bool { return h.Node.Status().StorageError != "" })
			h.Storage.Repair()
			time.Sleep(store.RetryInterval)
			if !h.Storage.Has("generation") {
				t.Error("the write was not retried")
			}
		})
	}
}

func TestFailedSaveStillClosesEverything(t *testing.T) {
	t.Parallel()
	for _, how := range []memstorage.Fault{memstorage.Fails, memstorage.Hangs} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := hosttest.NewHost(t)
			h.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, hosttest.PeerAddr)
			h.Start() // The bubble fails if the dialing goroutine leaks.
			poll.Until(t, "the node is active", h.Node.Serving)
			for _, key := range []string{"a", "b"} {
				h.ConnectAsync().Acquire(t, "600", key)
				h.Node.Watch(replication.Watch{Buffer: 10})
			}
			h.Storage.BreakAt("store", "state", how)
			if h.Stop() == nil {
				t.Errorf("the storage %s, but Shutdown returned nil", how)
			}
			h.CheckIdle()
		})
	}
}
