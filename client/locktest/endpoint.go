package locktest

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/internal/harness"
	"github.com/caddylock/caddylock/replication"
)

var errDisconnected = errors.New("disconnected by the test")

// endpoint connects one client to the server. It implements [harness.Harness].
type endpoint struct {
	*clock
	server *Server
	client *client.Client
	view   harness.Client
	// spared reports whether the client stays connected in a general outage.
	spared bool

	mu sync.Mutex
	// outageOver is nil unless the client is disconnected.
	outageOver chan struct{}
	conns      []*watchedConn
}

func (e *endpoint) Attach(view harness.Client) { e.view = view }

func (e *endpoint) BeforeOp() { e.server.activity.yieldToClock() }

func (e *endpoint) Outage() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.outageOver == nil {
		return nil
	}
	return &client.UnavailableError{Addrs: []client.AddrError{{Addr: addr, Err: errDisconnected}}}
}

// dial waits for the end of an outage, so that the client reconnects without a pause.
func (e *endpoint) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	for {
		conn, outageOver := e.tryDial()
		if conn != nil {
			return conn, nil
		}
		select {
		case <-outageOver:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (e *endpoint) tryDial() (_ net.Conn, outageOver <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.outageOver != nil {
		return nil, e.outageOver
	}
	conn := watch(e.server.node.Connect(replication.Caller{}))
	e.conns = append(e.conns, conn)
	return conn, nil
}

// disconnect starts an outage, and waits until both sides have noticed it.
func (e *endpoint) disconnect() {
	e.mu.Lock()
	if e.outageOver == nil {
		e.outageOver = make(chan struct{})
	}
	conns := e.conns
	e.conns = nil
	e.mu.Unlock()
	for _, c := range conns {
		_ = c.MemoryConn.Close()
	}
	for _, c := range conns {
		_ = c.Wait() // The client receives a rejection as a reply.
		c.closed.Wait()
	}
}

func (e *endpoint) reconnect() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.outageOver != nil {
		close(e.outageOver)
		e.outageOver = nil
	}
}

// watchedConn notes when the client closes its connection.
type watchedConn struct {
	replication.MemoryConn
	markClosed func()
	closed     sync.WaitGroup
}

func watch(conn replication.MemoryConn) *watchedConn {
	c := &watchedConn{MemoryConn: conn}
	c.closed.Add(1)
	c.markClosed = sync.OnceFunc(c.closed.Done)
	return c
}

func (c *watchedConn) Close() error {
	defer c.markClosed()
	return c.MemoryConn.Close()
}
