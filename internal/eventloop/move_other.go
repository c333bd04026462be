//go:build !linux

package eventloop

import "net"

// Move returns nil, because only Linux has event loops.
func Move(net.Conn) Conn { return nil }

// Loops returns 0.
func Loops() int { return 0 }
