// Package commands implements the client subcommands of caddylock. It is exported
// only for caddylock and the plugin, and its API may change.
//
// Each subcommand has a file of its name and connects to the lock port (connection.go). Only a
// successful acquire is meant to leave a lock held.
//
// The package does not import Caddy or the server. The operator subcommands are in package
// [operator].
package commands
