// Package inuse exposes caddymodule's process-wide state to the leak checks in clustertest. That
// package cannot import caddymodule, because caddymodule's tests import it.
package inuse

import "github.com/caddylock/caddylock/replication"

// State describes the resources that the plugin has in use.
type State struct {
	// Node is nil if no configuration has a lock app.
	Node *replication.Node
	// References counts the configurations that refer to the node.
	References int
	// Addresses counts the addresses at which they serve locks.
	Addresses int
	// Slots counts the connections in lock and lock_guard handlers.
	Slots int
	// Pending counts the slots that can be evicted.
	Pending int
	// Authorized counts the slots of authorized clients and peers.
	Authorized int
}

// Read returns the current state. Package caddymodule sets it during initialization.
var Read func() State
