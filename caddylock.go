// Package caddylock registers the lock server with Caddy. Import it, or build Caddy with:
//
//	xcaddy build --with github.com/caddylock/caddylock
//
// The Caddy modules are in package caddymodule. Package command adds the subcommands of caddylock.
// This package also registers the standard modules of caddy-l4, which provide the listeners.
package caddylock

import (
	// The listeners, and the handlers and matchers that go before lock: tls,
	// proxy_protocol, remote_ip, …
	_ "github.com/mholt/caddy-l4"

	_ "github.com/caddylock/caddylock/caddymodule"
	_ "github.com/caddylock/caddylock/caddymodule/command"
	_ "github.com/caddylock/caddylock/caddymodule/httplock"
	_ "github.com/caddylock/caddylock/caddymodule/statuspage"
)
