package client

import "time"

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
