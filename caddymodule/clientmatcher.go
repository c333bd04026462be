package caddymodule

import (
	"fmt"
	"net/http"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/internal/httpauth"
)

func init() {
	caddy.RegisterModule(new(ClientMatcher))
}

// ClientMatcher matches the HTTP requests of clients, to route them past the operators' login.
//
// A request matches if its login is the name and an access token of a client in the access rules, or if
// it has any `Authorization: Bearer`. So the matcher protects nothing by itself. Route its requests to
// `lock_status` with `admit clients`, which checks the token.
type ClientMatcher struct {
	app *App
}

// CaddyModule returns the Caddy module information.
func (*ClientMatcher) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "http.matchers.lock_client",
		New: func() caddy.Module { return new(ClientMatcher) },
	}
}

// Provision finds the configuration's access rules. The node has none while it starts, and a browser
// forgets a login that is rejected once.
func (m *ClientMatcher) Provision(ctx caddy.Context) error {
	app, err := ctx.AppIfConfigured("lock")
	if err != nil {
		return fmt.Errorf("getting the access rules of the global lock block: %w", err)
	}
	m.app = app.(*App)
	return nil
}

// MatchWithError implements [caddyhttp.RequestMatcherWithError]. A wrong login does not match, so that
// basic_auth makes the browser ask again.
func (m *ClientMatcher) MatchWithError(r *http.Request) (bool, error) {
	rules := m.app.settings.options.Access.At(time.Now())
	return httpauth.Bearer(r) != nil || httpauth.Login(rules, r) != nil, nil
}

// UnmarshalCaddyfile implements [caddyfile.Unmarshaler]. Syntax:
//
//	lock_client
func (*ClientMatcher) UnmarshalCaddyfile(d *caddyfile.Dispenser) error {
	for d.Next() {
		if d.NextArg() || d.NextBlock(0) {
			return d.Errf("lock_client takes no value, got '%s'; it matches all clients of the access rules", d.Val())
		}
	}
	return nil
}

// Interface guards
var (
	_ caddy.Provisioner                 = (*ClientMatcher)(nil)
	_ caddyfile.Unmarshaler             = (*ClientMatcher)(nil)
	_ caddyhttp.RequestMatcherWithError = (*ClientMatcher)(nil)
)
