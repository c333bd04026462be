package replication

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/role"
)

// lateWorld is a world whose goroutines start when the test wants.
type lateWorld struct {
	World
	mu   sync.Mutex
	late []func()
}

func (w *lateWorld) hold(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.late = append(w.late, f)
}

// letGo starts those that are held.
func (w *lateWorld) letGo() {
	w.mu.Lock()
	late := w.late
	w.late = nil
	w.mu.Unlock()
	for _, f := range late {
		f()
	}
}

// startCold starts a node of a cluster whose other node is down, and waits until it is to
// be active.
func startCold(t *testing.T, h *host, world World) {
	t.Helper()
	var events LinkEvents
	world.Links = func(e LinkEvents) Transport {
		events = e
		return noLinks{}
	}
	h.replaceNode(world)
	env := h.env()
	env.Options.Heartbeat = ShortestHeartbeat
	env.Cluster = clusterOf(here, there)
	if err := h.node.Start(context.Background(), env); err != nil {
		t.Fatal(err)
	}
	events.DialFailed(there, peer.Refused, syscall.ECONNREFUSED)
	eventually(t, "the node is active", func() bool { return h.node.Status().Role == role.Active })
}

func TestANodeThatIsStoppedBeforeItServesNeverDoes(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	w := &lateWorld{World: realWorld()}
	w.Go = w.hold
	startCold(t, h, w.World)
	if err := h.stop(); err != nil {
		t.Fatal(err)
	}
	w.letGo()
	if h.node.Serving() {
		t.Error("the node decides after its end")
	}
}

func TestANodeThatIsStoppedBeforeItServesKeepsItsLocks(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	h.phone().acquire("30", "k")
	if err := h.stop(); err != nil {
		t.Fatal(err)
	}
	h.storage.breakAt("store", "generation", hangs)
	startCold(t, h, realWorld())
	eventually(t, "the storage hangs", func() bool { return h.storage.hanging.Load() > 0 })
	h.storage.repair()
	if err := h.stop(); err != nil {
		t.Fatal(err)
	}
	h.start()
	if held, _ := h.count(); held != 1 {
		t.Errorf("%d locks are held after the restart, want 1", held)
	}
}

// While a node that was just started stores its generation it may be paused, and others
// become active meanwhile.
func TestANodeThatIsPausedBeforeItServesNoticesFirst(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	w := &lateWorld{World: realWorld()}
	w.Go = w.hold
	var paused atomic.Int64
	clock := w.Clock
	w.Clock = func() (time.Duration, time.Time) {
		mono, wall := clock()
		return mono + time.Duration(paused.Load()), wall.Add(time.Duration(paused.Load()))
	}
	startCold(t, h, w.World)
	paused.Store(int64(time.Hour))
	w.letGo()
	eventually(t, "the node serves", h.node.Serving)
	for _, line := range h.logs.All() {
		switch {
		case strings.HasPrefix(line.Message, "this node was paused"):
			return
		case line.Message == "this node is ready to grant locks":
			t.Fatal("locks are served before the node notices that it was paused")
		}
	}
}
