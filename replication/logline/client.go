package logline

import (
	"cmp"

	"github.com/caddylock/caddylock/replication/arrivals"
)

// Client returns the key under which a client's lines are counted. That is its identity if it has
// one, and otherwise its IPv4 address, its IPv6 network or its Unix socket address.
func Client(identity, addr string) string {
	if identity != "" {
		return "identity " + identity
	}
	return cmp.Or(arrivals.Network(addr), addr)
}
