package client

import "time"

// standAsideTimeouts is for how many dial timeouts a link stands aside. By default, that is about the time
// that a holder has to come back.
const standAsideTimeouts = 4

// beginRound reports whether the link's next round of dials may have spares.
func (r *router) beginRound(l *link) (hasSpares bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.awaited = false
	return !l.sparesSpent
}

// roundFailed records how a round of dials has failed. If the link must now stand aside, it returns the
// channel for standAside.
func (r *router) roundFailed(l *link, unanswered bool) (asideEnded <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.unanswered = unanswered
	l.sparesSpent = unanswered && (l.sparesSpent || l.awaited)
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

// recallLinks recalls a link that stands aside for a twin that no longer suffices. r.mu must be held.
func (r *router) recallLinks() {
	for _, l := range r.configured {
		if l.asideEnded != nil && !r.twinSuffices(l) {
			l.recall()
		}
	}
}

// recall makes the link start over, if it stands aside. router.mu must be held.
func (l *link) recall() {
	if l.asideEnded != nil {
		close(l.asideEnded)
		l.asideEnded, l.unanswered, l.sparesSpent = nil, false, false
	}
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
