// Package neterr recognizes the errors of sockets on every system. On Windows, constants such as
// [syscall.ECONNREFUSED] compile, but no socket returns them.
package neterr

import (
	"errors"
	"syscall"
)

// The numbers of Windows Sockets. No other system uses them.
const (
	windowsAborted syscall.Errno = 10053
	windowsReset   syscall.Errno = 10054
	windowsRefused syscall.Errno = 10061
)

// IsRefused reports whether a dial reached a machine on which nothing listens at the port.
func IsRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, windowsRefused)
}

// IsReset reports whether the other side has reset the connection.
func IsReset(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, windowsReset) || errors.Is(err, windowsAborted)
}
