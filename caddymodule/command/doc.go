// Package command implements "caddy lock". Importing it registers the command with Caddy.
//
//	caddy lock run deploy/prod -- ./deploy.sh
//
// The client subcommands come from package [commands]. This package adds the operator subcommands,
// which use Caddy's admin endpoint (admin.go). Each has a file of its name.
//
// The tests of this package run both "caddy lock" and caddylock as processes against a real server.
package command
