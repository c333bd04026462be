package client

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

// A lookup takes 5 seconds if the first name server is silent, which is all the time that a dial has by
// default. So a dial gets lookupGrace on top if its lookup is still running after slowLookup.
const (
	slowLookup  = time.Second
	lookupGrace = 3 * time.Second
)

var errLookupTimeout = errors.New("timed out looking up the host's name")

// lookupDialFunc is like DialFunc, and calls lookedUp at least once when it knows where to connect.
type lookupDialFunc func(ctx context.Context, network, addr string, lookedUp func()) (net.Conn, error)

// dialNetwork is the default dialer. A net.Dialer creates its first socket when the lookup has ended.
func dialNetwork(ctx context.Context, network, addr string, lookedUp func()) (net.Conn, error) {
	dialer := net.Dialer{Control: func(string, string, syscall.RawConn) error {
		lookedUp()
		return nil
	}}
	return dialer.DialContext(ctx, network, addr)
}

// withoutLookup adapts a custom dialer, which does not tell what it spends its time on.
func withoutLookup(dial DialFunc) lookupDialFunc {
	return func(ctx context.Context, network, addr string, lookedUp func()) (net.Conn, error) {
		lookedUp()
		return dial(ctx, network, addr)
	}
}
