// Package command makes the subcommands of caddylock available as "caddy lock". Importing it
// registers them with Caddy. Their code is in packages [commands] and [operator]. It also keeps
// Caddy's own commands validate and storage from harming the node's files.
package command
