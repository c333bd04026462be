//go:build unix

package socket

import (
	"io"
	"net"
	"os"
	"syscall"
)

// Wrap returns the connection to use in place of c. It allows one read and one write at a time. If c
// is a plain socket, the result is a [TryWriter]. Wrap returns any other type unchanged, even one
// that embeds a socket, because its own methods must see the bytes.
func Wrap(c net.Conn) net.Conn {
	s := &conn{Conn: c}
	switch c.(type) {
	case *net.TCPConn:
		s.network = "tcp"
	case *net.UnixConn:
		s.network = "unix"
	default:
		return c
	}
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil || !setNonblocking(raw) {
		return c
	}
	s.raw, s.in.try, s.out.try = raw, s.readOnce, s.writeOnce
	return s
}

// setNonblocking restores Go's default, which a dialer undoes if it calls File and then Fd.
func setNonblocking(raw syscall.RawConn) (ok bool) {
	_ = raw.Control(func(fd uintptr) { ok = syscall.SetNonblock(int(fd), true) == nil })
	return ok
}

type conn struct {
	net.Conn
	network string
	raw     syscall.RawConn
	in, out transfer
	reader  reader
}

// transfer holds the argument and the results of a system call. A closure would allocate them for
// each call.
type transfer struct {
	try  func(fd uintptr) (done bool)
	data []byte
	n    int
	err  error
}

// Read implements [net.Conn].
func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	c.in.data = p
	switch {
	case c.raw.Read(c.in.try) != nil:
		return c.Conn.Read(p) // returns the usual error for a close or a deadline
	case c.in.err != nil:
		return 0, c.opError("read", c.in.err)
	case c.in.n == 0:
		return 0, io.EOF
	}
	return c.in.n, nil
}

func (c *conn) readOnce(fd uintptr) (done bool) {
	for {
		if c.in.n, c.in.err = c.reader.read(int(fd), c.in.data); c.in.err != syscall.EINTR {
			return c.in.err != syscall.EAGAIN
		}
	}
}

// Write implements [net.Conn].
func (c *conn) Write(p []byte) (int, error) {
	n, err := c.TryWrite(p)
	if err != nil || n == len(p) {
		return n, err
	}
	rest, err := c.Conn.Write(p[n:])
	return n + rest, err
}

// TryWrite implements [TryWriter].
func (c *conn) TryWrite(p []byte) (int, error) {
	c.out.data = p
	switch err := c.raw.Write(c.out.try); {
	case err != nil:
		return 0, err
	case c.out.err == syscall.EAGAIN, c.out.err == syscall.EINTR:
		return 0, nil
	case c.out.err != nil:
		return 0, c.opError("write", c.out.err)
	}
	return c.out.n, nil
}

func (c *conn) writeOnce(fd uintptr) (done bool) {
	c.out.n, c.out.err = write(int(fd), c.out.data)
	return true
}

// opError gives the error of a system call the form that package net gives it.
func (c *conn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: c.network, Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, err)}
}
