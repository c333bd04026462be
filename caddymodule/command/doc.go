// Package command makes the subcommands of caddylock available as "caddy lock". Importing it
// registers them with Caddy. Their code is in packages [commands] and [operator].
//
// The tests of this package run both programs as processes against a real server.
package command
