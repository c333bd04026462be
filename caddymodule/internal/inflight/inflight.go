// Package inflight counts the HTTP requests that hold or wait for a lock, so that the process can
// outlive them when it exits.
//
// A request is a tunnel once its handler has taken over the connection, as for a WebSocket. Caddy
// does not wait for tunnels. It closes them at the very end of an exit, so nothing may wait for
// them before that.
package inflight

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// OnNode has the requests that use the node of this process, and OnServers has the others. They are
// global because requests outlive configurations.
var OnNode, OnServers Set

// Set counts requests. The zero value is empty, and safe for concurrent use.
type Set struct {
	// Answers counts the requests that are not tunnels.
	Answers Counter
	Tunnels Counter
}

// Begin counts a request until end is called. The handler must use the returned writer.
func (s *Set) Begin(w http.ResponseWriter, r *http.Request) (_ http.ResponseWriter, end func()) {
	s.Answers.Add(1)
	if r.Header["Upgrade"] == nil && r.Method != http.MethodConnect {
		return w, func() { s.Answers.Add(-1) }
	}

	u := &upgradable{ResponseWriter: w, set: s, counter: &s.Answers}
	return u, func() { u.counter.Add(-1) }
}

// upgradable is the writer of a request that may become a tunnel.
type upgradable struct {
	http.ResponseWriter
	set *Set
	// counter is the one of set that has the request.
	counter *Counter
}

// Unwrap serves [http.ResponseController].
func (u *upgradable) Unwrap() http.ResponseWriter { return u.ResponseWriter }

// Hijack implements [http.Hijacker].
func (u *upgradable) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffers, err := http.NewResponseController(u.ResponseWriter).Hijack()
	if err == nil {
		u.set.Tunnels.Add(1)
		u.counter.Add(-1)
		u.counter = &u.set.Tunnels
	}
	return conn, buffers, err
}

// Counter is a number of requests.
type Counter struct{ atomic.Int64 }

// pollInterval is how often Await looks at the count. Polling keeps a mutex off the path of requests.
const pollInterval = 5 * time.Millisecond

// Await returns when no request is left, or when ctx ends.
func (c *Counter) Await(ctx context.Context) {
	for c.Load() > 0 && ctx.Err() == nil {
		time.Sleep(pollInterval)
	}
}
