package caddymodule

import (
	"slices"
	"sync"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/replication"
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

// outlasts reports whether the node must keep running after its last app. A node with peers need not,
// because front ends reach the others through a stopped node too. At an exit it may only with a journal,
// because the process can be killed while it waits for requests. The caller holds mu.
func (h *host) outlasts(last *App) bool {
	s := &last.settings
	return h.retained > 0 && h.fileLock != nil && len(s.cluster.Peers) < 2 &&
		(!caddy.Exiting() || s.options.Journal != replication.JournalOff)
}

// addStandIn keeps a retained node running after its last app has stopped. The stand-in has that
// app's settings, but Caddy's default log, because the app's own is about to be closed. The caller holds mu.
func (h *host) addStandIn(last *App) {
	if !h.outlasts(last) {
		return
	}
	s := last.settings
	s.log = logline.Printable(caddy.Log().Named("lock"))
	if s.audit != nil {
		s.audit = auditLog(s.log, s.cluster.Advertise)
	}
	h.standIn = &App{settings: s}
	h.setApps(append(slices.Clip(h.apps), h.standIn))
}
