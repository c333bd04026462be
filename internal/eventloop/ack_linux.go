package eventloop

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// sinceAck implements [Socket.SinceAck] for the connections that [Move] accepts, and for those that it returns.
func sinceAck(conn net.Conn) (age time.Duration, known bool) {
	if layered, ok := conn.(Layered); ok {
		if above, below := layered.Layers(); above != nil {
			conn = withoutDetector(*below)
		}
	}

	ask := func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil {
			age, known = time.Duration(info.Last_ack_recv)*time.Millisecond, true
		}
	}
	switch c := conn.(type) {
	case *fdConn:
		c.control(ask)
	case *tlsConn:
		c.control(ask)
	case syscall.Conn:
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(ask) // The age of a closed socket stays unknown.
		}
	}
	return age, known
}

// control calls f with the descriptor, unless that is closed.
func (s *fdConn) control(f func(fd uintptr)) {
	s.fdMu.RLock()
	defer s.fdMu.RUnlock()
	if !s.closed {
		f(uintptr(s.fd))
	}
}
