// Package commands implements the client subcommands of caddylock and "caddy lock". It is exported
// only for these two programs, and its API may change.
//
// Each subcommand has a file of its name and connects to the lock port (connection.go). Only a
// successful acquire is meant to leave a lock held.
//
// The package does not import Caddy or the server. For the operator subcommands, caddylock executes
// the server's program (forward.go).
package commands
