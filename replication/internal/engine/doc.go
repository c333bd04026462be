// Package engine is the contract between a node and its way of replicating. Package priority has the
// [Engine] for async and sync replication, and package quorum the other. One runs at a time, and a
// [Switch] passes the node on.
//
// The package also has what both need: the [Base] that they embed, the [Transport] and the
// [ControlMessage] between peers, the [Agreement] about settings, and the [Status] for operators.
// The pure parts of watching peers are in package role.
//
// # Invariants
//
//  1. Only the running engine writes the [service.State] and advances its gate.
//  2. The indexes at the gate keep growing across a switch.
//
// # Lock order
//
// A node has one lock order, whichever engine runs. A goroutine may skip levels, but never goes back:
//
//  1. the node's lifecycle
//  2. a connection's writer, and then the mutexes that package store or raftlog holds over a disk access
//  3. a connection's requests
//  4. the engine ([Base.Mu])
//  5. a link's output
//  6. the pools, and then a shard
//  7. the mutexes around plain memory: the log, the batcher, the gate, the outboxes and the store's status
//
// Only levels 1 and 2 may be held while waiting for a disk or a socket, and their mutexes are locked with
// [env.Runtime.AwaitLock]. So a node whose disk hangs still sends heartbeats, reports its status and hands
// off. An engine may try to become a connection's writer, but never waits for that. The simulator fails a
// run in which an engine's mutex is held at a disk access or in AwaitLock.
package engine
