package caddymodule

import (
	"crypto/x509"
	"slices"
	"sync/atomic"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
)

// connTrust tells the node whether a connection's listener still trusts the CAs that have verified its client.
// TLS checks them only in the handshake. It is safe for concurrent use.
type connTrust struct {
	// accepter is the handler of the configuration that has accepted the connection.
	accepter *Handler
	chains   [][]*x509.Certificate
	// last saves the comparison until the running apps change. The node asks every second.
	last atomic.Pointer[trustVerdict]
}

type trustVerdict struct {
	running        *[]*App
	removed, final bool
}

// CARemoved implements [replication.Verified]. The removal is final once the older apps have stopped, because
// until then the reload can fail.
func (t *connTrust) CARemoved() (removed, final bool) {
	running := t.accepter.host.running.Load()
	if len(t.chains) == 0 || running == nil || len(*running) == 0 {
		return false, false
	}

	v := t.last.Load()
	if v == nil || v.running != running {
		keeps := func(a *App) bool { return !t.isDroppedBy(a) }
		v = &trustVerdict{running: running, removed: !keeps(newest(*running)), final: !slices.ContainsFunc(*running, keeps)}
		t.last.Store(v)
	}
	return v.removed, v.final
}

// isDroppedBy reports whether a's configuration lacks the CA of any chain. The other chains are no excuse, because
// the lost one may have been the only one without a revoked certificate.
func (t *connTrust) isDroppedBy(a *App) bool {
	h := t.accepter
	return a != h.app && slices.ContainsFunc(t.chains, func(chain []*x509.Certificate) bool {
		return listeners.HasDropped(h.app.tls.listeners, a.tls.listeners, h.listen, chain[len(chain)-1])
	})
}

// RevokedBy reports whether the lists in crl_file of ctx's configuration revoke a client's chains. An HTTP handler
// asks this besides the node, because its server may still trust a CA whose list the node has dropped. That is so
// during a reload, and on a standby while a change is rolled out. Call it only after provisioning.
func RevokedBy(ctx caddy.Context, chains [][]*x509.Certificate) bool {
	if len(chains) == 0 {
		return false
	}
	app, err := ctx.AppIfConfigured("lock")
	return err == nil && app.(*App).lists.Load().Revoked(chains) != nil
}
