package hosttest

import (
	"context"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/client"
)

// Cables causes faults on the connections of a cluster and its clients.
type Cables struct {
	network network
	// resolverSilent makes every dial time out in the lookup of its name.
	resolverSilent atomic.Bool

	mu           sync.Mutex
	socks        map[string][]net.Conn // by the address of either end
	clientConns  map[string]int        // by the address of the node
	unplugged    string
	stalledUntil time.Time
}

// NewCables connects nodes that are not started yet.
func NewCables(nodes []*ClusterNode) *Cables {
	c := &Cables{network: nodes[0].network, socks: make(map[string][]net.Conn), clientConns: make(map[string]int)}
	for _, n := range nodes {
		n.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return c.dial(ctx, n.Addr, addr) }
	}
	return c
}

// ClientDialer exposes a client to the faults.
func (c *Cables) ClientDialer() client.Option {
	return client.WithDialer(func(ctx context.Context, _, addr string) (net.Conn, error) {
		sock, err := c.dial(ctx, "client", addr)
		if err != nil {
			return nil, err
		}

		c.mu.Lock()
		defer c.mu.Unlock()
		c.clientConns[addr]++
		return stallingConn{sock, c}, nil
	})
}

// ClientConns returns how many connections the clients have opened to each address so far.
func (c *Cables) ClientConns() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.clientConns)
}

func (c *Cables) dial(ctx context.Context, from, to string) (net.Conn, error) {
	if c.resolverSilent.Load() {
		<-ctx.Done()
		return nil, &net.DNSError{Name: to, Err: ctx.Err().Error(), UnwrapErr: ctx.Err(), IsTimeout: true}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unplugged == from || c.unplugged == to {
		return nil, syscall.EHOSTUNREACH
	}

	sock, err := c.network.dial(ctx, to)
	if err == nil {
		c.socks[from] = append(c.socks[from], sock)
		c.socks[to] = append(c.socks[to], sock)
	}
	return sock, err
}

// Unplug cuts one node off from its peers and the clients, until PlugIn.
func (c *Cables) Unplug(n *ClusterNode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unplugged = n.Addr
	for _, sock := range c.socks[n.Addr] {
		sock.Close()
	}
	delete(c.socks, n.Addr)
}

// PlugIn ends the fault of Unplug.
func (c *Cables) PlugIn() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unplugged = ""
}

// SilenceResolver keeps the nodes and the clients from opening connections. Those that are open go on working.
func (c *Cables) SilenceResolver() { c.resolverSilent.Store(true) }

// Stall keeps the clients' requests from the nodes for a time. It returns at once.
func (c *Cables) Stall(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stalledUntil = time.Now().Add(d)
}

type stallingConn struct {
	net.Conn
	cables *Cables
}

func (s stallingConn) Write(b []byte) (int, error) {
	s.cables.mu.Lock()
	left := time.Until(s.cables.stalledUntil)
	s.cables.mu.Unlock()

	time.Sleep(left)
	return s.Conn.Write(b)
}
