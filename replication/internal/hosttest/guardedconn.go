package hosttest

import (
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// guardedConn fails the test if the node uses the connection after Serve has returned it to its
// owner.
type guardedConn struct {
	HalfCloser
	tb       testing.TB
	returned atomic.Bool
}

type HalfCloser interface {
	net.Conn
	CloseWrite() error
}

func (l *guardedConn) SyscallConn() (syscall.RawConn, error) {
	c, is := l.HalfCloser.(syscall.Conn)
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
	if c, is := l.HalfCloser.(replication.Certified); is {
		return c.ClientCertificate()
	}
	return nil
}

func (l *guardedConn) Layers() (above *tls.Conn, below *net.Conn) {
	if c, is := l.HalfCloser.(eventloop.Layered); is {
		return c.Layers()
	}
	return nil, nil
}

func (l *guardedConn) Buffered() int {
	if c, is := l.HalfCloser.(interface{ Buffered() int }); is {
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
	return l.HalfCloser.Read(b)
}

func (l *guardedConn) Write(b []byte) (int, error) {
	l.check("Write")
	return l.HalfCloser.Write(b)
}

func (l *guardedConn) SetReadDeadline(t time.Time) error {
	l.check("SetReadDeadline")
	return l.HalfCloser.SetReadDeadline(t)
}

func (l *guardedConn) SetDeadline(t time.Time) error {
	l.check("SetDeadline")
	return l.HalfCloser.SetDeadline(t)
}
