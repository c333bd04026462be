//go:build !linux

package eventloop

import (
	"net"
	"time"
)

// Move returns nil, because only Linux has event loops.
func Move(net.Conn) Conn { return nil }

// Loops returns 0.
func Loops() int { return 0 }

func sinceAck(net.Conn) (age time.Duration, known bool) { return 0, false }
