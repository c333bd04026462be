// Package operator implements the operator subcommands of caddylock, such as status and handoff. It
// is exported only for caddylock and the plugin, and its API may change.
//
// Each subcommand has a file of its name and uses Caddy's admin endpoint (admin.go, address.go), or
// the same API on the nodes' status pages (pages.go).
//
// The package imports neither Caddy nor the lock server. A few uses of --config need Caddy's code.
// The plugin supplies that code as a [Caddy], and caddylock runs the server's program instead
// (server.go).
package operator
