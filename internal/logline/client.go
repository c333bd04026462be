package logline

import (
	"cmp"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/arrivals"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Client returns the key under which a client's lines are counted. That is its identity if it has
// one, and otherwise its IPv4 address, its IPv6 network or its Unix socket address.
func Client(identity, addr string) string {
	if identity != "" {
		return "identity " + identity
	}
	return cmp.Or(arrivals.Network(addr), addr)
}

// ClientName returns the field client_name with the name in a client ID. It is skipped if the ID
// has no name. The client chose the name, so it proves nothing.
func ClientName(id string) zap.Field { return ClientNameAs("client_name", id) }

// ClientNameAs is like ClientName, for a line that names a second client.
func ClientNameAs(field, id string) zap.Field {
	if name := wire.ClientName(id); name != "" {
		return zap.String(field, name)
	}
	return zap.Skip()
}
