// Package priority is the engine for async and sync replication: the first reachable node of the
// peers list is active. It feeds events to the role machine and applies the machine's outputs. A
// single node is a cluster of one.
//
//	peers ─► links.go ─► frames.go ─┬─► controller.go ◄─► role.Machine
//	                                │        │ outputs
//	                                │        ▼
//	                                │   promote.go ─► service.State, shards, store
//	                                │   follow.go
//	                                │        ▼
//	                                └─► logship, reconcile
//
// # Invariants
//
//  1. All outputs of one event are applied before the next event.
//  2. After a start, the node stores its generation before it decides anything.
//  3. Its own locks reach the journal of the active node before it drops them (owncopy.go).
//  4. A node that steps down sends no reply that its mode has not secured. While it verifies its role after
//     a pause, the loss of a standby releases no reply.
//
// # Locking
//
// Exported methods of [Controller] take its mutex, except those that pass on decisions. Unexported ones
// expect it to be held, unless a timer or a goroutine runs them. Package engine has the lock order.
package priority
