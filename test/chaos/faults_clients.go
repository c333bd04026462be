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

var clientFaults = []*fault{
	{name: "a client does not read its replies", longest: 3 * second, begin: neverRead},
	{name: "holders and waiters vanish", needsNamespaces: true, longest: 5 * second, begin: vanish},
	{name: "a node is flooded with connections", longest: 3 * second, begin: flood},
}

// dialRogue opens an authenticated connection from the rogue host. It returns nil on failure.
func (bed *testbed) dialRogue(n *clustertest.Node) net.Conn {
	ctx, cancel := context.WithTimeout(context.Background(), second)
	defer cancel()
	conn, err := bed.dial(ctx, bed.rogueHost, n.Addr)
	if err != nil {
		return nil
	}
	return conn
}

// neverRead sends requests without reading replies, until a write fails or a second has passed.
func neverRead(bed *testbed, r *rand.Rand) (end func()) {
	conn := bed.dialRogue(bed.randomNode(r))
	if conn == nil {
		return noop
	}
	_ = conn.SetWriteDeadline(time.Now().Add(second))
	for err := error(nil); err == nil; {
		_, err = fmt.Fprint(conn, "Q hot\n")
	}
	return func() { _ = conn.Close() }
}

// vanish opens connections that hold and wait for busy keys, and then isolates their host, so that
// the node never sees them close.
func vanish(bed *testbed, r *rand.Rand) (end func()) {
	n := bed.active(r)
	if n == nil {
		return noop
	}
	var conns []net.Conn
	for range 3 {
		conn := bed.dialRogue(n)
		if conn == nil {
			continue
		}
		conns = append(conns, conn)
		for key := range hotKeys {
			_, _ = fmt.Fprintf(conn, "A#%d %g 0 %s\n", 1+key, shortLease.Seconds(), hotKey(bed.seed, key))
		}
		for kind := range sharedKeys {
			_, _ = fmt.Fprintf(conn, "A %g/3 0 %s\n", shortLease.Seconds(), sharedKey(bed.seed, kind))
		}
	}
	time.Sleep(moment)
	unblock := block(bothWays([]*clustertest.Host{bed.rogueHost}, bed.nodeHosts()))
	return func() {
		for _, conn := range conns {
			_ = conn.(interface{ NetConn() net.Conn }).NetConn().(*net.TCPConn).SetLinger(0)
			_ = conn.Close()
		}
		unblock()
	}
}

// flood opens many silent connections.
func flood(bed *testbed, r *rand.Rand) (end func()) { return bed.openSilent(bed.randomNode(r), 1000) }

// openSilent opens up to count connections to n and sends nothing on them.
func (bed *testbed) openSilent(n *clustertest.Node, count int) (end func()) {
	ctx, cancel := context.WithTimeout(context.Background(), second)
	defer cancel()
	var conns []net.Conn
	for range count {
		conn, err := bed.rogueHost.Dial(ctx, "tcp", n.Addr)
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
