package requestlock

import (
	"maps"
	"net"
	"sync"
	"time"

	"github.com/caddyserver/caddy/v2"
)

const (
	// probeInterval is the time between two probes of an address, and the longest that one takes.
	probeInterval = time.Second
	// probeTime ends the probes, which never succeed if only a forward proxy can reach the address.
	probeTime = time.Minute
)

// unreachable has the addresses to which a connection has failed. Caddy would learn of their return by
// sending a request, which would lose its turn each time. So a probe connects first.
type unreachable struct {
	mu     sync.Mutex
	byAddr map[string]*probing
}

type probing struct{ since, last time.Time }

func (u *unreachable) add(addr string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byAddr == nil {
		u.byAddr = make(map[string]*probing)
	}
	maps.DeleteFunc(u.byAddr, func(_ string, p *probing) bool { return time.Since(p.since) > probeTime })
	u.byAddr[addr] = &probing{since: time.Now(), last: time.Now()}
}

// has reports whether addr is still unreachable. It starts a probe if one is due.
func (u *unreachable) has(addr string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	p := u.byAddr[addr]
	if p == nil || time.Since(p.since) > probeTime {
		return false
	}

	if time.Since(p.last) >= probeInterval {
		p.last = time.Now()
		go u.probe(addr)
	}
	return true
}

func (u *unreachable) probe(addr string) {
	target, err := caddy.ParseNetworkAddress(addr)
	if err != nil {
		return
	}
	conn, err := net.DialTimeout(target.Network, target.JoinHostPort(0), probeInterval) // #nosec G704 -- reverse_proxy has dialled the same upstream
	if err != nil {
		return
	}
	_ = conn.Close()

	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.byAddr, addr)
}
