package requestlock

import (
	"errors"
	"net/http"

	"github.com/caddyserver/caddy/v2"
)

var errOutOfOrder = errors.New("waiting could deadlock, because a back end has answered under a key that comes later in the order; move this lock before the other")

// progress changes whenever a back end has answered or failed, and Caddy runs more handlers for the
// same request: in handle_response, after forward_auth, and in the error routes of a subroute.
type progress struct{ proxied, intercepted, failed any }

func progressOf(r *http.Request) (p progress) {
	repl := r.Context().Value(caddy.ReplacerCtxKey).(*caddy.Replacer)
	p.proxied, _ = repl.Get("http.reverse_proxy.upstream.latency")
	p.intercepted, _ = repl.Get("http.intercept.status_code")
	p.failed, _ = repl.Get("http.error.id")
	return p
}
