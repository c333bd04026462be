package replication

import (
	"math"
	"sync/atomic"
)

// pacing is how entries go to the standbys that replies wait for. In a round each of
// them is sent one frame and acknowledges it; what is decided meanwhile gathers for
// the next round. So an acknowledgement lets many replies go at once: under load most
// of what replication costs is to be woken for few of them.
type pacing struct {
	// flies: a round has begun and not ended.
	flies atomic.Bool
	// done is the last entry that all have acknowledged, crowd how many decisions
	// waited for that at the end of the last round: about as many requests are under
	// way at a time.
	done, crowd atomic.Int64
}

// smallCrowd is how many requests may be under way without any of them waiting for
// others.
const smallCrowd = 128

// full reports whether a round is worth its cost: most of those who were there before
// have come again. If they do not, it begins after a lull.
func (p *pacing) full(last uint64) bool {
	crowd := p.crowd.Load()
	return crowd <= smallCrowd || int64(last)-p.done.Load() >= crowd/4*3
}

// end is called when all have acknowledged what they were sent.
func (p *pacing) end(done, last uint64) {
	p.crowd.Store(int64(last) - p.done.Load())
	p.done.Store(int64(done))
	p.flies.Store(false)
}

// tellStandbys has what was decided sent: soon, or at once if replies wait for it. That
// is done by send, which is Link.Wake for who holds a lock.
func (n *Node) tellStandbys(send func(Link)) {
	now := n.hold.holds() && !n.pacing.flies.Load() && n.pacing.full(n.log.Last())
	for _, l := range *n.standbys.Load() {
		l.tell(now, send)
	}
}

// tell has entries sent: now, or soon.
func (l *link) tell(now bool, send func(Link)) {
	if now {
		send(l.wire)
	} else {
		l.wire.WakeSoon()
	}
}

// endRound lets the next round begin once all standbys that replies wait for have
// acknowledged what they were sent.
func (n *Node) endRound() {
	standbys := *n.standbys.Load()
	done := uint64(math.MaxUint64)
	for _, l := range standbys {
		flying := l.flying()
		if l.standby.synced && flying > l.standby.acked {
			return
		}
		if flying != 0 {
			done = min(done, flying)
		}
	}
	if done == math.MaxUint64 {
		n.pacing.flies.Store(false)
		return
	}
	n.pacing.end(done, n.log.Last())
	for _, l := range standbys {
		if sent := l.land(); sent < n.log.Last() {
			l.tell(n.pacing.full(n.log.Last()), Link.Send)
		}
	}
}

// flying returns the last entry that the standby was sent in this round; 0 for none.
func (l *link) flying() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.standby.flying
}

// land lets the standby be sent more. It returns the last entry that it was sent.
func (l *link) land() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.standby.flying = 0
	return l.standby.reader.Index
}
