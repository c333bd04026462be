package replication

import (
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/eventloop"
)

// pipeEnd is one end of an in-memory connection. Unlike net.Pipe, it supports half-close.
type pipeEnd struct{ in, out net.Conn }

func newPipe() (client, server *pipeEnd) {
	up, upEnd := net.Pipe()
	down, downEnd := net.Pipe()
	return &pipeEnd{in: downEnd, out: up}, &pipeEnd{in: upEnd, out: down}
}

func (p *pipeEnd) Read(b []byte) (int, error)  { return p.in.Read(b) }
func (p *pipeEnd) Write(b []byte) (int, error) { return p.out.Write(b) }

func (p *pipeEnd) CloseWrite() error { return p.out.Close() }

func (p *pipeEnd) Close() error {
	_ = p.out.Close()
	return p.in.Close()
}

func (p *pipeEnd) LocalAddr() net.Addr  { return p.in.LocalAddr() }
func (p *pipeEnd) RemoteAddr() net.Addr { return p.in.RemoteAddr() }

func (p *pipeEnd) SetReadDeadline(t time.Time) error  { return p.in.SetReadDeadline(t) }
func (p *pipeEnd) SetWriteDeadline(t time.Time) error { return p.out.SetWriteDeadline(t) }

func (p *pipeEnd) SetDeadline(t time.Time) error {
	_ = p.out.SetWriteDeadline(t)
	return p.in.SetReadDeadline(t)
}

// guardedConn fails the test if the node uses the connection after Serve has returned it to its
// owner.
type guardedConn struct {
	halfCloser
	tb       testing.TB
	returned atomic.Bool
}

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

func (l *guardedConn) SyscallConn() (syscall.RawConn, error) {
	c, is := l.halfCloser.(syscall.Conn)
	if !is {
		return nil, errors.ErrUnsupported
	}
	raw, err := c.SyscallConn()
	return guardedRawConn{raw, l}, err
}

type guardedRawConn struct {
	syscall.RawConn
	guard *guardedConn
}

func (r guardedRawConn) Write(f func(fd uintptr) bool) error {
	r.guard.check("Write to the socket")
	return r.RawConn.Write(f)
}

func (l *guardedConn) ClientCertificate() access.Certificate {
	if c, is := l.halfCloser.(Certified); is {
		return c.ClientCertificate()
	}
	return nil
}

func (l *guardedConn) Layers() (above *tls.Conn, below *net.Conn) {
	if c, is := l.halfCloser.(eventloop.Layered); is {
		return c.Layers()
	}
	return nil, nil
}

func (l *guardedConn) Buffered() int {
	if c, is := l.halfCloser.(readAhead); is {
		return c.Buffered()
	}
	return 0
}

func (l *guardedConn) check(call string) {
	if l.returned.Load() {
		l.tb.Errorf("%s on a connection after Serve has returned", call)
	}
}

func (l *guardedConn) Read(b []byte) (int, error) {
	l.check("Read")
	return l.halfCloser.Read(b)
}

func (l *guardedConn) Write(b []byte) (int, error) {
	l.check("Write")
	return l.halfCloser.Write(b)
}

func (l *guardedConn) SetReadDeadline(t time.Time) error {
	l.check("SetReadDeadline")
	return l.halfCloser.SetReadDeadline(t)
}

func (l *guardedConn) SetDeadline(t time.Time) error {
	l.check("SetDeadline")
	return l.halfCloser.SetDeadline(t)
}
