// Package engine is the contract between a node and its way of replicating. Package priority has the
// [Engine] for async and sync replication, and package quorum the other. One runs at a time, and a
// [Switch] passes the node on.
//
// The package also has what both need: the [Base] that they embed, the [Transport] and the
// [ControlMessage] between peers, the [Agreement] about settings, and the [Status] for operators.
//
// # Invariants
//
//  1. Only the running engine writes the [service.State] and advances its gate.
//  2. The indexes at the gate keep growing across a switch.
package engine
