package requestlock

import (
	"maps"
	"net"
	"sync"
	"time"

	"github.com/caddyserver/caddy/v2"
)

const (
	// The pause of a failing upstream doubles from minPause to maxPause.
	minPause, maxPause = time.Second, 8 * time.Second
	// failureMemory is how long a failure is remembered after its pause. It also ends the probes, which
	// never succeed if only a forward proxy can reach the upstream.
	failureMemory = time.Minute
	// probeInterval is the time between two probes of an upstream, and the longest that one takes.
	probeInterval = time.Second
)

// failures pauses the upstreams that fail. One that fails at once is always free, so it would otherwise
// turn the whole queue into errors before any health check has noticed.
type failures struct {
	mu    sync.Mutex
	byKey map[string]pause
}

type pause struct {
	length time.Duration
	until  time.Time
	// unreachable prolongs the pause until a probe has connected, so that no request loses its turn to
	// find that out. probed is when the last probe began.
	unreachable bool
	probed      time.Time
}

// add records a failure. After a connection was made the request may be to blame, so then only the
// second failure in a row begins a pause.
func (f *failures) add(key string, connected bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	if f.byKey == nil {
		f.byKey = make(map[string]pause)
	}
	maps.DeleteFunc(f.byKey, func(_ string, p pause) bool { return now.Sub(p.until) > failureMemory })

	p, failedBefore := f.byKey[key]
	if now.Before(p.until) {
		return // The attempt began before the pause.
	}
	if failedBefore || !connected {
		p.length = min(maxPause, max(minPause, 2*p.length))
	}
	p.unreachable = !connected
	p.until = now.Add(p.length)
	f.byKey[key] = p
}

// forget records a success.
func (f *failures) forget(key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byKey, key)
}

// isPaused reports whether the upstream at addr must get no request. It starts a probe if one is due.
func (f *failures) isPaused(key, addr string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, failed := f.byKey[key]
	if !failed || time.Since(p.until) > failureMemory {
		return false
	}

	if p.unreachable && time.Since(p.probed) >= probeInterval {
		p.probed = time.Now()
		f.byKey[key] = p
		go f.probe(key, addr)
	}
	return p.unreachable || time.Now().Before(p.until)
}

func (f *failures) probe(key, addr string) {
	target, err := caddy.ParseNetworkAddress(addr)
	if err != nil {
		return
	}
	conn, err := net.DialTimeout(target.Network, target.JoinHostPort(0), probeInterval) // #nosec G704 -- reverse_proxy has dialled the same upstream
	if err != nil {
		return
	}
	_ = conn.Close()

	f.mu.Lock()
	defer f.mu.Unlock()
	if p, failed := f.byKey[key]; failed {
		p.unreachable = false
		f.byKey[key] = p
	}
}
