package settings

import (
	"errors"
	"net/netip"
	"strings"
	"syscall"
)

// ErrCleartext is the error of [OnlyLoopback].
var ErrCleartext = errors.New("the access token would cross the network unencrypted")

// FlagsForCleartext is the command's advice after [ErrCleartext].
const FlagsForCleartext = "turn TLS on with --ca or LOCK_TLS_CA, or trust the network with --tls=false or LOCK_TLS=false"

// OnlyLoopback is the Control of a [net.Dialer] whose connections carry an access token without TLS.
// It gets IP addresses, so any name of the loopback passes.
func OnlyLoopback(network, address string, _ syscall.RawConn) error {
	target, _ := netip.ParseAddrPort(address)
	if strings.HasPrefix(network, "unix") || target.Addr().IsLoopback() {
		return nil
	}
	return ErrCleartext
}
