package client

import "time"

// standAsideTimeouts is for how many dial timeouts a link stands aside. By default, that is about the time
// that a holder has to come back.
const standAsideTimeouts = 4

// roundFailed records how a round of dials has failed. If the link must now stand aside, it returns the
// channel for standAside.
func (r *router) roundFailed(l *link, unanswered bool) (asideEnded <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.unanswered = unanswered
	if unanswered && r.twinSuffices(l) {
		l.asideEnded = make(chan struct{})
	}
	return l.asideEnded
}

// twinSuffices reports whether another link to the address of l has the active node, or keeps a dial waiting
// at the busy server. A connection to a standby does not do, because the address may also lead to the active
// node. r.mu must be held.
func (r *router) twinSuffices(l *link) bool {
	for _, twin := range r.configured {
		switch {
		case twin == l || twin.addr != l.addr:
		case twin.conn != nil:
			return twin.conn.active
		default:
			return twin.unanswered && twin.asideEnded == nil
		}
	}
	return false
}

// recallLinks makes a link that stands aside start over, if its twin no longer suffices. r.mu must be held.
func (r *router) recallLinks() {
	for _, l := range r.configured {
		if l.asideEnded != nil && !r.twinSuffices(l) {
			close(l.asideEnded)
			l.asideEnded, l.unanswered = nil, false
		}
	}
}

// wasUnanswered reports whether the server left the last round of l unanswered.
func (r *router) wasUnanswered(l *link) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return l.unanswered
}

// standAside waits until the link may dial again.
func (l *link) standAside(ended <-chan struct{}) {
	select {
	case <-time.After(jitter(standAsideTimeouts * l.client.opts.dialTimeout)):
	case <-ended:
	case <-l.ctx.Done():
	}

	r := &l.client.router
	r.mu.Lock()
	defer r.mu.Unlock()
	l.asideEnded = nil
	l.failedAt = time.Now() // The operations that have counted the link as failed must not wait for its next dial.
}
