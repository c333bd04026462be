package nodetest

import (
	"net"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// PipeEnd is one end of an in-memory connection. Unlike net.Pipe, it supports half-close.
type PipeEnd struct{ in, out net.Conn }

// Pipe returns both ends of a new connection.
func Pipe() (client, server *PipeEnd) {
	up, upEnd := net.Pipe()
	down, downEnd := net.Pipe()
	return &PipeEnd{in: downEnd, out: up}, &PipeEnd{in: upEnd, out: down}
}

// Read implements [net.Conn].
func (p *PipeEnd) Read(b []byte) (int, error) { return p.in.Read(b) }

// Write implements [net.Conn].
func (p *PipeEnd) Write(b []byte) (int, error) { return p.out.Write(b) }

// CloseWrite closes the sending direction.
func (p *PipeEnd) CloseWrite() error { return p.out.Close() }

// Close implements [net.Conn].
func (p *PipeEnd) Close() error {
	_ = p.out.Close()
	return p.in.Close()
}

// LocalAddr implements [net.Conn].
func (p *PipeEnd) LocalAddr() net.Addr { return p.in.LocalAddr() }

// RemoteAddr implements [net.Conn].
func (p *PipeEnd) RemoteAddr() net.Addr { return p.in.RemoteAddr() }

// SetReadDeadline implements [net.Conn].
func (p *PipeEnd) SetReadDeadline(t time.Time) error { return p.in.SetReadDeadline(t) }

// SetWriteDeadline implements [net.Conn].
func (p *PipeEnd) SetWriteDeadline(t time.Time) error { return p.out.SetWriteDeadline(t) }

// SetDeadline implements [net.Conn].
func (p *PipeEnd) SetDeadline(t time.Time) error {
	_ = p.out.SetWriteDeadline(t)
	return p.in.SetReadDeadline(t)
}

// DialTCP connects to a node that listens on the loopback.
func DialTCP(t *testing.T, addr string) *net.TCPConn {
	t.Helper()
	sock, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	_ = sock.SetDeadline(time.Now().Add(poll.Timeout))
	t.Cleanup(func() { _ = sock.Close() })
	return sock.(*net.TCPConn)
}

// TCPPair returns both ends of a loopback connection.
func TCPPair(t *testing.T) (client, server *net.TCPConn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	client = DialTCP(t, listener.Addr().String())
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return client, accepted.(*net.TCPConn)
}

// ScriptedConn is a connection that never blocks. It implements only the methods that a session
// calls.
type ScriptedConn struct {
	net.Conn
	Input, Output []byte
}

// Read consumes Input.
func (c *ScriptedConn) Read(b []byte) (int, error) {
	n := copy(b, c.Input)
	c.Input = c.Input[n:]
	return n, nil
}

// Write appends to Output.
func (c *ScriptedConn) Write(b []byte) (int, error) {
	c.Output = append(c.Output, b...)
	return len(b), nil
}

// RemoteAddr returns a placeholder.
func (*ScriptedConn) RemoteAddr() net.Addr { return &net.UnixAddr{Name: "memory"} }

// SetDeadline does nothing.
func (*ScriptedConn) SetDeadline(time.Time) error { return nil }
