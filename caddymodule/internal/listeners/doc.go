// Package listeners inspects the servers in a Caddy configuration. It finds the ones that serve
// locks, checks their addresses for mistakes and conflicts, and works out which clients their
// routes admit, and which CAs a reload takes from them. It also keeps their listeners accepting after an error, and closes those that Caddy
// leaves open after a failed start.
//
// Caddy does not tell a handler which server it belongs to, so this package reads the raw
// configuration of the layer4 and http apps while they are being provisioned.
package listeners
