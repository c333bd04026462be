//go:build !linux

package caddymodule

import (
	"errors"
	"net"
)

func checkAllRead(net.Conn) error { return errors.ErrUnsupported }
