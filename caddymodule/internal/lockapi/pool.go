package lockapi

import (
	"crypto/tls"
	"net/netip"
	"sync"
	"time"
)

const (
	// sweepInterval is how often idle sessions are closed. It is short, because they count against
	// the limits on connections.
	sweepInterval = 100 * time.Millisecond
	// maxIdle bounds the number of idle sessions.
	maxIdle = 1024
	// poolPause is how long no session is kept after a limit on connections was reached.
	poolPause = 10 * time.Second
)

// sender is everything that the node knows about the client of a session.
type sender struct {
	addr netip.AddrPort
	// tls stands for the certificate. Requests on one connection share the pointer.
	tls               *tls.ConnectionState
	accessToken, name string
}

// pool keeps a session for the next request of the same sender, because a new connection costs as
// much as the rest of a request. The zero value is ready, and safe for concurrent use.
type pool struct {
	mu sync.Mutex
	// A session that is still idle moves from recent to old at one sweep, and is closed at the next.
	recent, old map[sender][]*session
	idle        int
	sweeping    bool
	pausedUntil time.Time
}

// take returns an idle session, or nil.
func (p *pool) take(from sender) *session {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, sessions := range [...]map[sender][]*session{p.recent, p.old} {
		if list := sessions[from]; len(list) > 0 {
			sessions[from] = list[:len(list)-1]
			p.idle--
			return list[len(list)-1]
		}
	}
	return nil
}

// keep reports whether the pool has taken over a session.
func (p *pool) keep(from sender, s *session) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == maxIdle || time.Until(p.pausedUntil) > 0 {
		return false
	}
	if p.recent == nil {
		p.recent = make(map[sender][]*session)
	}
	p.recent[from] = append(p.recent[from], s)
	p.idle++
	if !p.sweeping {
		p.sweeping = true
		time.AfterFunc(sweepInterval, p.sweep)
	}
	return true
}

func (p *pool) sweep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closeOld()
	if p.sweeping = p.old != nil; p.sweeping {
		time.AfterFunc(sweepInterval, p.sweep)
	}
}

// pause closes all idle sessions, and keeps none for a while, so that they do not crowd out requests.
func (p *pool) pause() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pausedUntil = time.Now().Add(poolPause)
	p.closeOld()
	p.closeOld()
}

// closeOld closes the old sessions, and makes the recent ones old. The caller holds mu.
func (p *pool) closeOld() {
	for _, list := range p.old {
		for _, s := range list {
			s.close()
		}
		p.idle -= len(list)
	}
	p.old, p.recent = p.recent, nil
}
