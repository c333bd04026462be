package locktest

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/internal/harness"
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
	pipes      []*pipe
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
	p := newPipe(e.server.node.Serve)
	e.pipes = append(e.pipes, p)
	return p, nil
}

// disconnect starts an outage, and waits until both sides have noticed it.
func (e *endpoint) disconnect() {
	e.mu.Lock()
	if e.outageOver == nil {
		e.outageOver = make(chan struct{})
	}
	pipes := e.pipes
	e.pipes = nil
	e.mu.Unlock()
	for _, p := range pipes {
		_ = p.serverEnd.Close()
	}
	for _, p := range pipes {
		p.users.Wait()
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

// pipe is the client's end of an in-memory connection.
type pipe struct {
	net.Conn
	serverEnd net.Conn
	// users counts the sides that still use the connection.
	users     sync.WaitGroup
	closeOnce sync.Once
}

func newPipe(serve func(net.Conn) error) *pipe {
	p := new(pipe)
	p.Conn, p.serverEnd = net.Pipe()
	p.users.Add(1)
	p.users.Go(func() {
		_ = serve(p.serverEnd) // The client receives a rejection as a reply.
		_ = p.serverEnd.Close()
	})
	return p
}

func (p *pipe) Close() error {
	defer p.closeOnce.Do(p.users.Done)
	return p.Conn.Close()
}
