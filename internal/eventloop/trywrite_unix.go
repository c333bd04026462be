//go:build unix

package eventloop

import (
	"net"
	"syscall"
)

// newTryWrite returns a non-blocking write for a connection outside an event loop, or nil if conn
// is not a plain socket. It lets one connection's goroutine write to another connection, which
// costs less than waking that connection's goroutine. Calls must not overlap.
//
// Reliance: Package net makes its sockets non-blocking. See TestSocketTryWriteStopsAtFullSocket.
func newTryWrite(conn net.Conn) func(p []byte) int {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil
	}
	// All calls share these variables and one callback, so that a write does not allocate.
	var out []byte
	var sent int
	write := func(fd uintptr) (done bool) {
		// Package net has made the socket non-blocking.
		if n, err := syscall.Write(int(fd), out); err == nil {
			sent = n
		}
		return true
	}
	return func(p []byte) int {
		out, sent = p, 0
		_ = raw.Write(write) // The next blocking write reports any error.
		out = nil
		return sent
	}
}
