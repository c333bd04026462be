// Package setup implements the subcommands that write a cluster's files: init, add-team, add-node and
// renew-certs. It is exported only for caddylock and the plugin, and its API may change.
//
// The commands use no network, and keep no state beside the files that the operator sees and may edit:
//
//	ca/           the certificate authority
//	nodes/HOST/   what one node needs
//	teams/NAME/   what one team's clients need
//	operator/     the settings of the operator's commands
//	prometheus/   the scrape configuration and the alert rules
//
// The line peers in the nodes' cluster.caddyfile is the list of nodes. A command first collects all
// its changes in a [folder], so bad input changes nothing.
package setup
