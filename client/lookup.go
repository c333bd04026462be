package client

import (
	"context"
	"errors"
	"net"
	"syscall"

	"github.com/caddylock/caddylock/client/internal/lookup"
	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// lookupDialFunc is like DialFunc, and calls lookedUp at least once when it knows where to connect.
type lookupDialFunc func(ctx context.Context, network, addr string, lookedUp func()) (net.Conn, error)

// dialNetwork is the default dialer.
func dialNetwork(ctx context.Context, network, addr string, lookedUp func()) (net.Conn, error) {
	return lookup.Dialer(lookedUp).DialContext(ctx, network, addr)
}

// withoutLookup adapts a custom dialer, which does not tell what it spends its time on.
func withoutLookup(dial DialFunc) lookupDialFunc {
	return func(ctx context.Context, network, addr string, lookedUp func()) (net.Conn, error) {
		lookedUp()
		return dial(ctx, network, addr)
	}
}

// dialLoopback replaces dialNetwork if the client has an access token, and TLS is neither on nor off.
// It covers the addresses that a standby names too. It refuses another machine as a server refuses a
// token, so that a call fails at once, and no caller waits for the end of an outage.
func (o *options) dialLoopback(ctx context.Context, network, addr string, lookedUp func()) (net.Conn, error) {
	dialer := net.Dialer{Control: func(network, ip string, raw syscall.RawConn) error {
		lookedUp()
		return settings.OnlyLoopback(network, ip, raw)
	}}
	conn, err := dialer.DialContext(ctx, network, addr)
	if !errors.Is(err, settings.ErrCleartext) {
		return conn, err
	}

	advice := "turn TLS on with WithTLSFiles or LOCK_TLS_CA, or trust the network with WithoutTLS or LOCK_TLS=false"
	if o.command != nil {
		advice = settings.FlagsForCleartext
	}
	return nil, &RefusedError{Op: wire.OpHello, Code: CodeDenied, localReason: settings.ErrCleartext.Error() + "; " + advice}
}
