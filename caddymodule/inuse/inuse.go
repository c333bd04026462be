// Package inuse shows the state that caddymodule keeps for the whole process to the leak
// checks in clustertest. They cannot import caddymodule, because its tests import them.
package inuse

import "github.com/caddylock/caddylock/replication"

// State is what the plugin has in use.
type State struct {
	// Node is nil if no configuration has a lock app.
	Node *replication.Node
	// References counts the configurations that refer to the node.
	References int
	// Addresses counts the addresses at which they serve locks.
	Addresses int
	// Slots counts the connections in lock and lock_guard handlers.
	Slots int
	// Pending and Proved count the slots whose clients have not shown a right, and have.
	Pending, Proved int
}

// Read returns the present state. Package caddymodule sets it when it is initialized.
var Read func() State
