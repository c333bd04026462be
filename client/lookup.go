package client

import (
	"context"
	"net"

	"github.com/caddylock/caddylock/client/internal/lookup"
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
