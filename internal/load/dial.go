package load

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/caddylock/caddylock/internal/eventloop"
)

// Dial connects to a server, with TLS if config is not nil. It moves the connection to an event
// loop where possible, which leaves more CPU to a server on the same machine.
func Dial(ctx context.Context, network, addr string, config *tls.Config) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	if config != nil {
		if conn, err = eventloop.Secure(ctx, conn, addr, config); err != nil {
			return nil, err
		}
	}
	if moved := eventloop.Move(conn); moved != nil {
		return moved, nil
	}
	return conn, nil
}
