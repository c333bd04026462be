// Package command makes the subcommands of caddylock available as "caddy lock". Importing it
// registers them with Caddy. Their code is in packages [commands] and [operator].
package command
