package client

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// generationTimeout is how long the client ignores an older active node after it last saw the
// newest generation. The newer node may never return, and one live node must be enough.
const generationTimeout = 15 * time.Second

// shouldRetry reports whether the server behind cn did not execute a request that another attempt
// may get through. If so, it records why.
func (r *router) shouldRetry(cn *conn, res *result) bool {
	switch {
	case res.kind == wire.KindMoved:
		r.redirected(cn, res)
	case res.isRetryable():
		r.noteError(cn, res.details.Explain(res.code))
	case rejectsCredentials(res.code) && cn.isOutdated():
		r.replaceOutdated(cn)
	default:
		return false
	}
	return true
}

// isOutdated reports whether the client's credentials have been renewed since the handshake. It may read files.
func (cn *conn) isOutdated() bool { return !cn.creds.equal(cn.link.client.opts.readCredentials()) }

// replaceOutdated replaces a connection that is outdated.
func (r *router) replaceOutdated(cn *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replaceNow(cn)
	r.refresh()
}

// redirected records that the server behind cn redirected a request.
func (r *router) redirected(cn *conn, res *result) {
	r.client.count.redirects.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	if res.addr != cn.link.addr && res.seq <= cn.promotedSeq {
		return // The caller has woken up late, and the server has been promoted since its reply.
	}
	cn.markInactive()
	cn.link.err = fmt.Errorf("not the active node: redirected to %s", res.addr)
	r.follow(cn, res.addr)
	r.refresh()
}

// follow directs requests to addr, which the server behind cn has named as active. If cn was opened to
// that address, the address may lead to another node by now, so follow dials it again. Meanwhile the
// hint keeps requests from the standbys, which could be frozen. r.mu must be held.
func (r *router) follow(cn *conn, addr string) {
	if addr == cn.link.addr {
		r.replaceNow(cn)
	}
	r.hint(addr)
}

// hasActive reports whether a link is connected to an active node of the newest generation. r.mu
// must be held.
func (r *router) hasActive() bool {
	return slices.ContainsFunc(r.links(), func(l *link) bool {
		return l.conn != nil && l.conn.active && l.conn.generation >= r.generation
	})
}

// hasMovedOn reports whether another node has taken over since cn learned its generation, and gets the
// requests. A redial can then wait. The node behind cn is probably stopping, and the handshakes of a whole
// fleet would be wasted on it.
func (r *router) hasMovedOn(cn *conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.pick(0, nil)
	return cn.generation < r.generation && next != nil && next.link.addr != cn.link.addr
}

// replaceNow drains cn without waiting for its replacement. r.mu must be held.
func (r *router) replaceNow(cn *conn) {
	notify(cn.replace)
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
	r.generation, r.generationSince, r.reportedActive = generation, r.client.now(), addr
	for cn := range r.open {
		switch {
		case cn.link.addr != addr && cn.hasPending():
			stale = append(stale, cn)
		case cn.active && cn.generation < generation:
			cn.ping(r.generationSince) // See isStillActive.
		}
	}
	return stale
}

// isStillActive reports whether the server behind cn counts as active. One of an older generation must have
// answered since the newest appeared, because the idle connection to a dead machine stays open for seconds.
// noteGeneration pings it at that moment, so that a live one counts after one round trip. r.mu must be held.
func (r *router) isStillActive(cn *conn) bool {
	return cn.active && (cn.generation >= r.generation || cn.lastRead.Load() >= r.generationSince)
}

// confirmActive records that the node behind cn has reported itself active. It returns stale connections
// like noteGeneration. r.mu must be held.
func (r *router) confirmActive(cn *conn) (stale []*conn) {
	stale = append(r.noteGeneration(cn.link.addr, cn.generation), r.tieLosers(cn)...)
	r.seenGeneration = max(r.seenGeneration, cn.generation)
	if r.seenGeneration >= r.generation {
		r.reportedActive = ""
	}
	return stale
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
	var newest uint64
	for _, l := range r.links() {
		if l.conn != nil && l.conn.active {
			newest = max(newest, l.conn.generation)
		}
	}
	if newest != 0 {
		r.logLater(slog.LevelWarn, "falling back to an older active lock server: the newer one is unreachable",
			"generation", newest, "newer", r.generation)
		r.generation, r.seenGeneration, r.reportedActive = newest, newest, ""
		r.refresh()
	}
}

// hintTimeout is how long operations wait for a connection to a hinted address before they try
// other servers.
const hintTimeout = time.Second

// hint directs requests to addr, which a server named as active, and dials it if necessary. A
// connection to a known active node overrides the hint. r.mu must be held.
func (r *router) hint(addr string) {
	if r.hasActive() {
		return
	}
	r.hintAddr = addr
	r.hintUntil = time.Time{}
	known := false
	for _, l := range r.links() {
		if l.addr != addr {
			continue
		}
		if l.conn != nil {
			return
		}
		known = true
		l.requestDial()
	}
	if !known && !r.addExtraLink(addr) {
		r.hintAddr = ""
		r.noteUnreachable(addr)
		return
	}
	r.hintUntil = time.Now().Add(min(hintTimeout, r.client.opts.dialTimeout))
}

// addExtraLink replaces the extra link with one to addr and reports whether it did. r.mu must be
// held.
func (r *router) addExtraLink(addr string) bool {
	if !isAddr(addr) || r.client.lifetime.Err() != nil {
		return false
	}
	if r.extra != nil {
		r.extra.stop()
		r.extra.drain()
	}
	// Limit the dial rate, in case a server names many addresses in quick succession.
	if now := time.Now(); !r.extraFirstDial.After(now) {
		r.extraFirstDial = r.extraFirstDial.Add(minRedialInterval)
		if r.extraFirstDial.Before(now) {
			r.extraFirstDial = now
		}
	}
	r.extra = r.client.startLink(addr, true, r.extraFirstDial)
	return true
}

// needsRefusal reports whether err, the failure of the extra link, is a refusal that explains why there is
// no active node. The link then stays, or a call could mistake that refusal for an outage.
func (r *router) needsRefusal(err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return refusesClient(err) && !r.hasActive()
}

// dropExtraLink removes an extra link that could not connect.
func (r *router) dropExtraLink(l *link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.drain()
	if r.extra == l {
		r.extra = nil
		r.refresh()
	}
}

// notice is routing information from a server. addr is the address of the active node, or "-" if
// the server asks for a new connection, or empty if the server has just acted as the active node.
type notice struct {
	addr       string
	generation uint64
}

// handleNotice applies a notice that arrived on cn.
func (r *router) handleNotice(cn *conn, msg notice) {
	if msg.addr == "" {
		r.markActive(cn)
		return
	}
	if msg.addr == "-" {
		// The connection stays in use until its replacement is up.
		notify(cn.replace)
		return
	}
	r.mu.Lock()
	namesItself := msg.addr == cn.link.addr
	outdated := msg.generation < r.generation
	promoted := namesItself && cn.standby && !outdated && !cn.draining.Load()
	cn.standby = !namesItself
	if promoted {
		r.promoteAndUnlock(cn, msg.generation)
		return
	}

	if !namesItself {
		// A server that names another node is not active, even if its generation is outdated.
		cn.markInactive()
	}
	var stale []*conn
	if !outdated {
		stale = r.noteGeneration(msg.addr, msg.generation)
		r.follow(cn, msg.addr)
	}
	r.refresh()
	moved := !namesItself || msg.generation != cn.generation
	r.unlockAndLog()
	// Keep cn open, because its remaining replies follow the notice. Queued acquires get no reply,
	// even if the server was only briefly inactive, so they must be resent.
	closeStale(slices.DeleteFunc(stale, func(other *conn) bool { return other == cn }))
	if moved {
		cn.rerouteAcquires()
	}
}

// promoteAndUnlock goes on using the connection to a standby that has become active. A new one would
// cost a lookup and a TLS handshake, for all clients at once. If only the address has moved to the
// active node, the standby redirects the next request, and that replaces the connection.
//
// The pending acquires stay, because the node executes the requests that it has buffered. A resend on
// the same connection would get two replies with one tag. r.mu must be held.
func (r *router) promoteAndUnlock(cn *conn, generation uint64) {
	cn.active, cn.generation, cn.link.err = true, generation, nil
	cn.mu.Lock()
	cn.seenActive, cn.promotedSeq = true, cn.lastSeq
	cn.mu.Unlock()
	r.adoptAndUnlock(cn, r.confirmActive(cn))
}

// markActive records that a server thought to be a standby has executed a request.
func (r *router) markActive(cn *conn) {
	r.mu.Lock()
	cn.active, cn.generation = true, r.generation
	r.adoptAndUnlock(cn, nil)
}

// markInactive records that the server is not active. router.mu must be held.
func (cn *conn) markInactive() {
	cn.active = false
	cn.mu.Lock()
	cn.seenActive, cn.inactiveSeq = false, cn.lastSeq
	cn.mu.Unlock()
}

// keepSmallestAddr keeps only the connections to the smallest address. In a partition, two nodes
// can be active in the same generation. Neither knows the other's grants, so the client must use
// only one.
func keepSmallestAddr(active []*conn) []*conn {
	first := slices.MinFunc(active, func(a, b *conn) int { return strings.Compare(a.link.addr, b.link.addr) })
	return slices.DeleteFunc(active, func(cn *conn) bool { return cn.link.addr != first.link.addr })
}

// tieLosers returns the connections with pending calls that lose against cn by the rule of
// keepSmallestAddr. r.mu must be held.
func (r *router) tieLosers(cn *conn) (stale []*conn) {
	for other := range r.open {
		if other.active && other.generation == cn.generation && other.link.addr > cn.link.addr && other.hasPending() {
			stale = append(stale, other)
		}
	}
	return stale
}
