package locktest

import (
	"context"
	"net"
	"strconv"
	"sync"
)

// WithPort makes the server also listen on a loopback port, for other processes and for code that
// [NewForEnv] does not reach. 0 picks a free port, which [Server.Addr] names.
//
// Such clients follow the system's clock, so the option implies [WithSystemClock], and does not work
// in a synctest bubble. The server's methods do not wait for them. They learn of [Server.Lose] at
// their next renewal, and [Server.Disconnect] without arguments is a real outage to them.
//
// A client in a package variable has read LOCK_ADDR before any test runs, so pass its port.
func WithPort(port int) Option {
	return func(s *Server) {
		s.clock.system = true
		s.listener = &listener{port: port, conns: make(map[net.Conn]bool)}
	}
}

// Addr returns the address of a server with [WithPort], as a value for LOCK_ADDR.
func (s *Server) Addr() string {
	if s.listener == nil {
		s.fatalf("Addr: the server does not listen; create it with WithPort(0)")
	}
	return s.listener.socket.Addr().String()
}

// listener serves the clients that connect over TCP.
type listener struct {
	port       int
	socket     net.Listener
	goroutines sync.WaitGroup

	mu    sync.Mutex
	conns map[net.Conn]bool
	down  bool
}

// start opens the port, and passes each connection to serve.
func (l *listener) start(serve func(net.Conn) error) (err error) {
	l.socket, err = new(net.ListenConfig).Listen(context.Background(), "tcp", "127.0.0.1:"+strconv.Itoa(l.port))
	if err != nil {
		return err
	}

	l.goroutines.Go(func() {
		for {
			conn, err := l.socket.Accept()
			if err != nil {
				return
			}
			l.goroutines.Go(func() {
				defer l.drop(conn)
				if l.admit(conn) {
					// The wrapper keeps the node from taking over the descriptor, after which a Close would
					// not end the connection. The client receives a rejection as a reply.
					_ = serve(struct{ net.Conn }{conn})
				}
			})
		}
	})
	return nil
}

// admit records conn, and reports whether it may be served.
func (l *listener) admit(conn net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[conn] = true
	return !l.down
}

func (l *listener) drop(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, conn)
	_ = conn.Close()
}

// setDown begins or ends an outage. The port stays open, so that no other process can take it.
func (l *listener) setDown(down bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.down = down
	if down {
		for conn := range l.conns {
			_ = conn.Close()
		}
	}
}

func (l *listener) close() {
	_ = l.socket.Close()
	l.setDown(true)
	l.goroutines.Wait()
}
