package client

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// handleRetryable records that the server behind cn redirected a request or was not ready.
func (r *router) handleRetryable(cn *conn, res *result) {
	if res.kind == wire.KindMoved {
		r.redirected(cn, res.addr)
	} else {
		r.noteError(cn, res.code)
	}
}

// redirected records that the server behind cn redirected a request to addr.
func (r *router) redirected(cn *conn, addr string) {
	r.client.count.redirects.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	cn.markInactive()
	cn.link.err = fmt.Errorf("not the active node: redirected to %s", addr)
	if addr == cn.link.addr {
		r.replaceNow(cn)
	} else {
		r.hint(addr)
	}
	r.refresh()
}

// noteError records why a request on cn failed, for a later UnavailableError.
func (r *router) noteError(cn *conn, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	cn.link.err = err
}

// hasActive reports whether a link is connected to an active node of the newest generation. r.mu
// must be held.
func (r *router) hasActive() bool {
	for _, l := range r.links() {
		if l.conn != nil && l.conn.active && l.conn.generation >= r.generation {
			return true
		}
	}
	return false
}

// replaceNow drains cn without waiting for its replacement. r.mu must be held.
func (r *router) replaceNow(cn *conn) {
	cn.requestReplacement()
	cn.draining.Store(true)
	if cn.link.conn == cn {
		cn.link.conn = nil
	}
}

// noteGeneration records that the active node of a generation is at addr. If the generation is new,
// it returns the connections to other nodes that have pending calls. The caller must pass them to
// closeStale, because those nodes may never reply. r.mu must be held.
func (r *router) noteGeneration(addr string, generation uint64) (stale []*conn) {
	if generation >= r.generation {
		r.generationAt = time.Now()
	}
	if generation <= r.generation {
		return nil
	}
	if r.generation != 0 {
		r.client.count.moves.Add(1)
		r.logLater(slog.LevelInfo, "the active lock server changed", "addr", addr, "generation", generation)
	}
	r.generation, r.reportedActive = generation, addr
	for cn := range r.open {
		if cn.link.addr != addr && cn.hasPending() {
			stale = append(stale, cn)
		}
	}
	return stale
}

// confirmGeneration records that a node reported itself active in a generation. r.mu must be held.
func (r *router) confirmGeneration(generation uint64) {
	r.seenGeneration = max(r.seenGeneration, generation)
	if r.seenGeneration >= r.generation {
		r.reportedActive = ""
	}
}

// noteUnreachable falls back to the newest confirmed generation if a newer one was only reported to
// be at addr. r.mu must be held.
func (r *router) noteUnreachable(addr string) {
	if r.reportedActive == addr && r.seenGeneration != 0 {
		r.generation, r.reportedActive = r.seenGeneration, ""
	}
}

var errActiveChanged = errors.New("the active lock server changed")

// closeStale closes connections to superseded nodes. router.mu must not be held.
func closeStale(stale []*conn) {
	for _, cn := range stale {
		cn.close(errActiveChanged)
	}
}

// expireGeneration falls back to an older active node after generationTimeout. r.mu must be held.
func (r *router) expireGeneration() {
	if r.hasActive() || time.Since(r.generationAt) < generationTimeout {
		return
	}
	var greatest uint64
	for _, l := range r.links() {
		if l.conn != nil && l.conn.active {
			greatest = max(greatest, l.conn.generation)
		}
	}
	if greatest != 0 {
		r.logLater(slog.LevelWarn, "falling back to an older active lock server: the newer one is unreachable",
			"generation", greatest, "newer", r.generation)
		r.generation, r.seenGeneration, r.reportedActive = greatest, greatest, ""
		r.refresh()
	}
}
