package replication_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/poll"
)

// deferredRuntime defers the node's goroutines until the test runs them.
type deferredRuntime struct {
	env.Runtime
	mu       sync.Mutex
	deferred []func()
}

func (w *deferredRuntime) deferGo(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deferred = append(w.deferred, f)
}

// runDeferred runs the deferred goroutines one after the other.
func (w *deferredRuntime) runDeferred() {
	w.mu.Lock()
	late := w.deferred
	w.deferred = nil
	w.mu.Unlock()
	for _, f := range late {
		f()
	}
}

// startCold starts a node whose only peer is down and waits until its role is active.
func startCold(t *testing.T, h *hosttest.Host, runtime env.Runtime) {
	t.Helper()
	world := replication.World{Runtime: runtime}
	var events peer.Handler
	world.NewTransport = func(e peer.Handler) engine.Transport {
		events = e
		return hosttest.NoLinks{}
	}
	h.ReplaceNode(world)
	settings := h.Settings()
	settings.Options.Heartbeat = replication.ShortestHeartbeat
	settings.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, hosttest.PeerAddr)
	if err := h.Node.Start(context.Background(), settings); err != nil {
		t.Fatal(err)
	}
	events.DialFailed(hosttest.PeerAddr, peer.Refused, syscall.ECONNREFUSED)
	poll.Until(t, "the node is active", func() bool { return h.Node.Status().Role == role.Active })
}

func TestNodeStoppedDuringStartNeverServes(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	w := &deferredRuntime{Runtime: env.Real()}
	w.Go = w.deferGo
	startCold(t, h, w.Runtime)
	h.MustStop()
	w.runDeferred()
	if h.Node.Serving() {
		t.Error("the node serves after its shutdown")
	}
}

func TestNodeStoppedDuringStartKeepsSavedLocks(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	h.Connect().Acquire("30", "k")
	h.MustStop()
	h.Storage.BreakAt("store", "generation", memstorage.Hangs)
	startCold(t, h, env.Real())
	poll.Until(t, "the storage hangs", func() bool { return h.Storage.Blocked() > 0 })
	h.Storage.Repair()
	h.MustStop()
	h.Start()
	h.ExpectHeld(1)
}

// A starting node may be paused while it stores its generation, and a peer may become active in
// that time.
func TestPauseDuringStartIsNoticedBeforeServing(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	w := &deferredRuntime{Runtime: env.Real()}
	w.Go = w.deferGo
	var paused atomic.Int64
	clock := w.Clock
	w.Clock = func() (time.Duration, time.Time) {
		mono, wall := clock()
		return mono + time.Duration(paused.Load()), wall.Add(time.Duration(paused.Load()))
	}
	startCold(t, h, w.Runtime)
	paused.Store(int64(time.Hour))
	w.runDeferred()
	poll.Until(t, "the node serves", h.Node.Serving)
	for _, line := range h.Logs.All() {
		switch {
		case strings.HasPrefix(line.Message, "this node was paused"):
			return
		case line.Message == "this node is ready to grant locks":
			t.Fatal("the node served before it noticed the pause")
		}
	}
}
