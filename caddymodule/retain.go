package caddymodule

import (
	"slices"
	"sync"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/internal/logline"
)

// retain keeps the node running without a configuration until release is called.
func (h *host) retain() (release func()) {
	acquireHost()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.retained++
	return sync.OnceFunc(func() {
		defer releaseHost()
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.retained--; h.retained == 0 {
			_ = h.removeLocked(h.standIn) // The node logs its errors.
		}
	})
}

// addStandIn keeps a retained node running after its last app has stopped. The stand-in has that
// app's settings, but Caddy's default log, because the app's own is about to be closed. The caller holds mu.
func (h *host) addStandIn(last *App) {
	// A node with peers need not run, because front ends reach the others through a stopped node too.
	if h.retained == 0 || h.fileLock == nil || len(last.settings.cluster.Peers) > 1 {
		return
	}
	s := last.settings
	s.log = logline.Printable(caddy.Log().Named("lock"))
	if s.audit != nil {
		s.audit = auditLog(s.log, s.cluster.Advertise)
	}
	h.standIn = &App{settings: s}
	h.standIn.lists.Store(last.lists.Load())
	h.setApps(append(slices.Clip(h.apps), h.standIn))
}
