package hosttest

import (
	"context"
	"net"
	"sync"
	"syscall"

	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/watchdog"
)

// network connects the nodes of a cluster and their clients.
type network interface {
	// listen passes the connections for addr to serve, which must not block, until stop has returned.
	listen(addr string, serve func(net.Conn)) (stop func(), err error)
	dial(ctx context.Context, addr string) (net.Conn, error)
}

// newNetwork returns the loopback, or in a [Bubble] a network in memory. Virtual time would stand still
// while a goroutine waits for a socket.
func newNetwork() network {
	if watchdog.InBubble() {
		return &memoryNetwork{servers: make(map[string]func(net.Conn))}
	}
	return loopback{}
}

type loopback struct{}

func (loopback) listen(addr string, serve func(net.Conn)) (stop func(), err error) {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for sock, err := listener.Accept(); err == nil; sock, err = listener.Accept() {
			serve(sock)
		}
	})
	return func() {
		_ = listener.Close()
		accepting.Wait()
	}, nil
}

func (loopback) dial(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

type memoryNetwork struct {
	mu      sync.Mutex
	servers map[string]func(net.Conn)
}

func (w *memoryNetwork) listen(addr string, serve func(net.Conn)) (stop func(), err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.servers[addr] = serve
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.servers, addr)
	}, nil
}

func (w *memoryNetwork) dial(_ context.Context, addr string) (net.Conn, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	serve := w.servers[addr]
	if serve == nil {
		return nil, syscall.ECONNREFUSED
	}
	host := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	near, far := session.NewPipe(host, host)
	serve(far)
	return near, nil
}
