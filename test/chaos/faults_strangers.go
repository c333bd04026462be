//go:build linux

package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

var strangerFaults = []*fault{
	{name: "a client does not read what it is answered", longest: 3 * second, begin: neverRead},
	{name: "clients vanish that hold and wait for keys", isolated: true, longest: 5 * second, begin: vanish},
	{name: "a node is flooded with connections", longest: 3 * second, begin: flood},
}

// greet connects to a node as a client that is let in; nil if that fails.
func (w *world) greet(n *clustertest.Node) net.Conn {
	ctx, cancel := context.WithTimeout(context.Background(), second)
	defer cancel()
	conn, err := w.dial(ctx, w.strangers, n.Addr)
	if err != nil {
		return nil
	}
	return conn
}

// neverRead asks and asks, and reads nothing, until the node does not take any more.
func neverRead(w *world, r *rand.Rand) (end func()) {
	conn := w.greet(w.any(r))
	if conn == nil {
		return nothing
	}
	_ = conn.SetWriteDeadline(time.Now().Add(second))
	for err := error(nil); err == nil; {
		_, err = fmt.Fprint(conn, "Q hot\n")
	}
	return func() { _ = conn.Close() }
}

// vanish has clients hold and wait for keys that others want, and then cuts their host
// off, so that nobody hears that they are gone.
func vanish(w *world, r *rand.Rand) (end func()) {
	n := w.active(r)
	if n == nil {
		return nothing
	}
	var conns []net.Conn
	for range 3 {
		conn := w.greet(n)
		if conn == nil {
			continue
		}
		conns = append(conns, conn)
		for key := range hotKeys {
			_, _ = fmt.Fprintf(conn, "A#%d %g 0 %d/hot/%d\n", 1+key, shortLease.Seconds(), w.seed, key)
		}
	}
	time.Sleep(blink)
	mend := cut(both([]*clustertest.Host{w.strangers}, w.hosts()))
	return func() {
		for _, conn := range conns {
			_ = conn.(interface{ NetConn() net.Conn }).NetConn().(*net.TCPConn).SetLinger(0)
			_ = conn.Close()
		}
		mend()
	}
}

// flood opens many connections that say nothing.
func flood(w *world, r *rand.Rand) (end func()) { return w.connect(w.any(r), 1000) }

// connect opens connections to a node that say nothing.
func (w *world) connect(n *clustertest.Node, number int) (end func()) {
	ctx, cancel := context.WithTimeout(context.Background(), second)
	defer cancel()
	dial := new(net.Dialer).DialContext
	if w.strangers != nil {
		dial = w.strangers.Dial
	}
	var conns []net.Conn
	for range number {
		conn, err := dial(ctx, "tcp", n.Addr)
		if err != nil {
			break
		}
		conns = append(conns, conn)
	}
	return func() {
		for _, conn := range conns {
			_ = conn.Close()
		}
	}
}
