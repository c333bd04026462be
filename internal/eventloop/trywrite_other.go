//go:build !unix

package eventloop

import "net"

// newTryWrite returns nil, because non-blocking writes are implemented only for Unix.
func newTryWrite(net.Conn) func(p []byte) int { return nil }
