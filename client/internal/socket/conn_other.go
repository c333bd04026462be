//go:build !unix

package socket

import "net"

// Wrap returns c, because the sockets of this system have no write that returns at once.
func Wrap(c net.Conn) net.Conn { return c }
