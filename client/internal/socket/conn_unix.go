//go:build unix

package socket

import (
	"net"
	"syscall"
)

// Wrap returns the connection to use in place of c. If c is a plain socket, the result is a
// [TryWriter]. Wrap returns any other type unchanged, even one that embeds a socket, because its own
// methods must see the bytes.
func Wrap(c net.Conn) net.Conn {
	switch c.(type) {
	case *net.TCPConn, *net.UnixConn:
	default:
		return c
	}
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil || !setNonblocking(raw) {
		return c
	}

	s := &conn{Conn: c, raw: raw}
	s.write = s.writeOnce
	return s
}

// setNonblocking restores Go's default, which a dialer undoes if it calls File and then Fd.
func setNonblocking(raw syscall.RawConn) (ok bool) {
	_ = raw.Control(func(fd uintptr) { ok = syscall.SetNonblock(int(fd), true) == nil })
	return ok
}

type conn struct {
	net.Conn
	raw syscall.RawConn

	// write is writeOnce, and the other fields are its argument and its results. A closure would
	// allocate them for each call.
	write   func(fd uintptr) (done bool)
	data    []byte
	written int
	err     error
}

// TryWrite implements [TryWriter].
func (c *conn) TryWrite(p []byte) (int, error) {
	c.data = p
	if err := c.raw.Write(c.write); err != nil {
		return 0, err
	}

	switch c.err {
	case nil:
		return c.written, nil
	case syscall.EAGAIN, syscall.EINTR:
		return 0, nil
	default:
		return 0, c.err
	}
}

func (c *conn) writeOnce(fd uintptr) (done bool) {
	c.written, c.err = syscall.Write(int(fd), c.data)
	return true
}
