package httplock

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule/internal/requestlock"
)

func init() {
	caddy.RegisterModule(new(Requests))
}

// Requests adds the route `GET /lock/requests` to the admin endpoint. It lists the requests that have a
// slot of a `lock` directive in this process, and needs neither configuration nor a node.
type Requests struct{}

// CaddyModule returns the Caddy module information.
func (*Requests) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "admin.api.lock_requests",
		New: func() caddy.Module { return new(Requests) },
	}
}

// Routes implements [caddy.AdminRouter].
func (*Requests) Routes() []caddy.AdminRoute {
	return []caddy.AdminRoute{{Pattern: "/lock/requests", Handler: caddy.AdminHandlerFunc(listRequests)}}
}

func listRequests(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodGet {
		w.Header().Set("Allow", http.MethodGet)
		return caddy.APIError{HTTPStatus: http.StatusMethodNotAllowed, Err: fmt.Errorf("the method is %s; use GET", r.Method)}
	}

	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(map[string][]requestlock.Request{"requests": requestlock.Running()})
}

// Interface guards
var _ caddy.AdminRouter = (*Requests)(nil)
