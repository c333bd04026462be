package events

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// WantsOrdinary reports whether any watcher wants more than the notable events.
func (h *Hub) WantsOrdinary() bool { return len(*h.filters.Load()) > 0 }

// Observe implements [shards.Observer]. It publishes the decisions that are notable or that a
// watcher wants.
func (h *Hub) Observe(shard int, effects []lockcore.Effect, cause shards.Cause) {
	filters, forced := *h.filters.Load(), cause.ForcedBy != nil
	for i := range effects {
		e := &effects[i]
		notable := forced || e.Kind == lockcore.Expired && e.Waiters > 0 && !e.Planned
		if !notable && len(filters) == 0 || e.Echo {
			continue
		}
		event := &h.scratch[shard]
		if !event.fill(e, forced) || !notable && !slices.ContainsFunc(filters, func(w Watch) bool { return w.matches(event) }) {
			continue
		}
		event.Key = strings.Clone(event.Key)
		h.Publish(*event)
	}
}

// fill converts an effect, and reports whether there is an event for it. The key is not copied.
func (e *Event) fill(effect *lockcore.Effect, forced bool) bool {
	*e = Event{Key: unsafe.String(unsafe.SliceData(effect.Key), len(effect.Key)), Token: effect.Token, Limit: effect.Limit, For: effect.Age}
	switch effect.Kind {
	case lockcore.Granted:
		e.Kind = Granted
	case lockcore.Released:
		e.Kind = Released
		if forced {
			e.Kind = Forced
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
	return true
}
