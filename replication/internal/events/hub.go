package events

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// Watch configures a watcher.
type Watch struct {
	// Buffer is how many unread events the watcher may have before it is dropped.
	Buffer int
	// Notable selects only notable events. Such a watcher costs a busy node nothing.
	Notable bool
	// Wants filters the events, unless it is nil. It runs under a shard's mutex, so it must not
	// block, call the node, or keep the event.
	Wants func(e *Event) bool
}

func (w *Watch) matches(e *Event) bool {
	return (!w.Notable || e.Notable()) && (w.Wants == nil || w.Wants(e))
}

// Watcher receives events. The events of one key arrive in order. Its methods may be called
// concurrently.
type Watcher struct {
	// C is closed by Close, when the watcher falls behind, and when the node stops.
	C <-chan Event

	c     chan Event
	watch Watch
	hub   *Hub
	slow  atomic.Bool
}

// Slow reports whether the watcher was dropped because it fell behind.
func (w *Watcher) Slow() bool { return w.slow.Load() }

// Close stops the watcher. It may be called more than once.
func (w *Watcher) Close() {
	w.hub.mu.Lock()
	defer w.hub.mu.Unlock()
	w.hub.remove(w)
}

// The hub remembers this many notable events in each of four lists.
const (
	maxRecentEach = 50
	maxRecent     = 4 * maxRecentEach
)

// Hub publishes events to watchers. Its methods may be called concurrently.
type Hub struct {
	env *env.Env
	// filters belong to the watchers that want ordinary events too. Shards consult them without mu.
	filters atomic.Pointer[[]Watch]
	// scratch lets each shard offer an event to the filters without allocating.
	scratch [shards.Count]Event

	mu       sync.Mutex
	lastID   uint64
	watchers map[*Watcher]struct{}
	// The recent notable events are in separate lists, because a client can cause expiries at any
	// rate, and one request can force-release many holders. Neither must push out the others.
	expiries, conflicts, forced, others []Event
	closed                              bool
}

// NewHub returns a hub without watchers.
func NewHub(e *env.Env) *Hub {
	h := &Hub{env: e, watchers: make(map[*Watcher]struct{})}
	h.updateFilters()
	return h
}

// Watch returns a watcher that receives the recent notable events, and then new events.
func (h *Hub) Watch(watch Watch) *Watcher {
	h.mu.Lock()
	defer h.mu.Unlock()
	w := &Watcher{watch: watch, hub: h, c: make(chan Event, watch.Buffer+maxRecent)}
	w.C = w.c
	recent := slices.Concat(h.expiries, h.conflicts, h.forced, h.others)
	slices.SortFunc(recent, func(a, b Event) int { return cmp.Compare(a.ID, b.ID) })
	for _, e := range recent {
		if watch.matches(&e) {
			w.c <- e
		}
	}
	if h.closed {
		close(w.c)
		return w
	}
	h.watchers[w] = struct{}{}
	h.updateFilters()
	return w
}

func (h *Hub) updateFilters() {
	var filters []Watch
	for w := range h.watchers {
		if !w.watch.Notable {
			filters = append(filters, w.watch)
		}
	}
	h.filters.Store(&filters)
}

func (h *Hub) remove(w *Watcher) {
	if _, ok := h.watchers[w]; ok {
		delete(h.watchers, w)
		close(w.c)
		h.updateFilters()
	}
}

// Publish sets the event's ID and time, and sends it to the watchers.
func (h *Hub) Publish(e Event) {
	e.Time = h.env.Wall()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lastID++
	e.ID = h.lastID
	switch {
	case !e.Notable():
	case e.Kind == Expired:
		h.expiries = appendRecent(h.expiries, e)
	case e.Kind == Conflict:
		h.conflicts = appendRecent(h.conflicts, e)
	case e.Kind == Forced:
		h.forced = appendRecent(h.forced, e)
	default:
		h.others = appendRecent(h.others, e)
	}
	for w := range h.watchers {
		if !w.watch.matches(&e) {
			continue
		}
		select {
		case w.c <- e:
		default:
			w.slow.Store(true)
			h.remove(w)
		}
	}
}

func appendRecent(recent []Event, e Event) []Event {
	if len(recent) == maxRecentEach {
		recent = slices.Delete(recent, 0, 1)
	}
	return append(recent, e)
}

// Close stops all watchers. A later watcher receives only the recent events.
func (h *Hub) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	for w := range h.watchers {
		h.remove(w)
	}
}

// CheckStopped verifies that no watcher is left after the node has stopped.
func (h *Hub) CheckStopped() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return env.CheckNone("watchers", len(h.watchers))
}

// WantsOrdinary reports whether any watcher wants more than the notable events.
func (h *Hub) WantsOrdinary() bool { return len(*h.filters.Load()) > 0 }

// Observe implements [shards.Observer]. It publishes the decisions that are notable or that a
// watcher wants.
func (h *Hub) Observe(shard int, effects []lockcore.Effect, cause shards.Cause) {
	filters, forced := *h.filters.Load(), cause.ForcedBy != nil
	for i := range effects {
		e := &effects[i]
		notable := forced || e.Kind == lockcore.Expired && (e.Waiters > 0 || e.By() != nil) && !e.Planned
		if !notable && len(filters) == 0 || e.Echo {
			continue
		}
		event := &h.scratch[shard]
		if !event.fill(e, cause.ForcedBy) || !notable && !slices.ContainsFunc(filters, func(w Watch) bool { return w.matches(event) }) {
			continue
		}
		event.Key = strings.Clone(event.Key)
		h.Publish(*event)
	}
}

// fill converts an effect, and reports whether there is an event for it. The key is not copied.
func (e *Event) fill(effect *lockcore.Effect, forcedBy *shards.Operator) bool {
	*e = Event{Key: unsafe.String(unsafe.SliceData(effect.Key), len(effect.Key)), Token: effect.Token, Limit: effect.Limit, For: effect.Age}
	switch effect.Kind {
	case lockcore.Granted:
		e.Kind = Granted
	case lockcore.Released:
		e.Kind = Released
		if forcedBy != nil {
			e.Kind, e.ForcedBy = Forced, forcedBy.Name()
		}
	case lockcore.Expired:
		e.Kind, e.Waiters = Expired, effect.Waiters
		if effect.Planned {
			e.Kind, e.Waiters = Released, 0
		}
	default:
		return false
	}
	e.Owner = effect.Owner.Named()
	if by := effect.By(); by != nil {
		e.By = new(by.Named())
	}
	return true
}
