package caddymodule

import (
	"cmp"
	"context"
	"os"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
)

// auditLog returns the logger lock.audit. Its lines name the node by its advertised address, or by
// the hostname if it has none.
func auditLog(ctx caddy.Context, advertise string) *zap.Logger {
	hostname, _ := os.Hostname()
	return logline.Printable(ctx.Logger()).Named("audit").With(zap.String("node", cmp.Or(advertise, hostname)))
}

// awaitAudit waits until the audit trail has stopped using a's log, which Caddy closes next.
func (h *host) awaitAudit(a *App) {
	if a.settings.audit == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), a.settings.shutdownTimeout)
	defer cancel()
	_ = h.node.Load().AwaitAudit(ctx) // After a timeout, the rest goes to the next log.
}
