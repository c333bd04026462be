package session

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// admit classifies the connection by its credentials. It returns false if the client's identity has
// reached its connection limit.
func (c *Conn) admit(now lockcore.Instant) bool {
	identity, authorized := c.principal.hasAnyRight(c.options())
	if !authorized {
		c.server.Conns.markUnauthorized(&c.entry)
		c.identified = true
		return true
	}
	evicted, ok := c.server.Conns.admit(&c.entry, identity, now)
	if evicted != nil {
		c.server.Env.ClientLog().Warn("identity reached its connection limit: closed one of its silent connections",
			zap.String("event", "silent-connection-replaced"), zap.String("identity", identity), zap.String("client_addr", evicted.addr),
			logline.ClientName(evicted.Owner().Client))
		evicted.drain()
	}
	c.identified = ok
	return ok
}

// admitByCertificate admits a client before its first request if its certificate names it.
func (c *Conn) admitByCertificate() {
	c.requestMu.Lock() // Housekeeping can already see the connection.
	defer c.requestMu.Unlock()
	if identity, _ := c.principal.hasAnyRight(c.options()); identity != "" {
		c.admit(c.lastReadAt())
	}
}

// refuseAdmission answers a request after admit has failed. The caller ends the connection.
func (c *Conn) refuseAdmission(r *wire.Request) {
	s := c.server
	identity, _ := c.principal.identity(c.options().Access)
	s.Conns.countRejection(identity)
	s.Env.ClientLog().With(s.Conns.Summary().Fields()...).Warn("identity reached its connection limit: rejected a connection",
		zap.String("event", "identity-connection-limit"), zap.String("identity", identity), zap.String("client_addr", c.addr),
		logline.ClientName(string(r.Client)))
	c.refuse(r, wire.CodeTooManyConns)
}
