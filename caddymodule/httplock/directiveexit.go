package httplock

import (
	"context"
	"net/http"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/inflight"
)

// track counts a request until end is called, so that an exit waits for its release.
func (d *Directive) track(w http.ResponseWriter, r *http.Request) (_ http.ResponseWriter, end func()) {
	switch node := d.limiter.Node; {
	case node == nil:
		return inflight.OnServers.Begin(w, r)
	case node.ExitingAlone().Err() != nil:
		// The request gets no lock, and a steady flow of such requests must not delay the exit.
		return w, func() {}
	default:
		return inflight.OnNode.Begin(w, r)
	}
}

// awaitRequestsAtExit makes the directive's server wait for all tracked requests, within its grace
// period. Caddy itself waits only for open connections, and a request can outlive its caller's.
//
// Reliance: The experimental RegisterOnStop passes a context that lasts for the grace period. See
// TestProcessProxyOutlivesARequestWhoseCallerHasLeft.
func awaitRequestsAtExit(ctx caddy.Context) {
	if ctx.Context == nil {
		return
	}
	server, ok := ctx.Value(caddyhttp.ServerCtxKey).(*caddyhttp.Server)
	if !ok {
		return
	}
	server.RegisterOnStop(func(grace context.Context) error {
		if caddy.Exiting() {
			inflight.OnNode.Answers.Await(grace)
			inflight.OnServers.Answers.Await(grace)
		}
		return nil
	})
}
