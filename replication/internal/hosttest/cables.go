package hosttest

import (
	"context"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/client"
)

// Cables causes faults on the connections of a cluster and its clients.
type Cables struct {
	network network

	mu           sync.Mutex
	socks        map[string][]net.Conn // by the address of either end
	unplugged    string
	stalledUntil time.Time
}

// NewCables connects nodes that are not started yet.
func NewCables(nodes []*ClusterNode) *Cables {
	c := &Cables{network: nodes[0].network, socks: make(map[string][]net.Conn)}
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
		return stallingConn{sock, c}, nil
	})
}

func (c *Cables) dial(ctx context.Context, from, to string) (net.Conn, error) {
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
