// Package setup implements init, which writes a cluster's files, and the subcommands that change and deploy
// them. It is exported only for caddylock and the plugin, and its API may change.
//
// Only deploy uses the network. The commands keep no state beside the files that the operator may edit:
//
//	cluster.caddyfile   the list of nodes, the options and the access rules
//	ca/                 the certificate authority
//	nodes/HOST/         what one node needs, with a link to cluster.caddyfile
//	teams/NAME/         what one team's clients need
//	operator/           the settings of the operator's commands
//	prometheus/         the scrape configuration and the alert rules
//
// A command first collects all its changes in a [folder], so bad input changes nothing.
package setup
