// Package shards holds a node's 64 lock tables, each with its mutex and its timer. It publishes
// every decision without knowing about connections, peers or logs.
//
//	Shard.Lock ─► lockcore.Table ─► Shard.Commit ─┬─► entries   (until the journal takes them)
//	 may decide?     decides                      ├─► Recorder  (the running engine)
//	                                              ├─► Observers (audit, events, history, reconcile)
//	                                              └─► Receivers (client connections)
//
// # Invariants
//
//  1. A key belongs to the same shard on every node.
//  2. Effects are published under the shard's mutex, so log entries, events and replies about one
//     key are in the order of the decisions.
//  3. Nothing blocks under a shard's mutex.
//  4. A table's time never goes back while it decides.
//  5. Disconnects and rule changes that arrive while a shard may not decide are applied before its
//     next decision.
//  6. On a single node without access rules, the only memory that all requests write is the token
//     counter. Everything else is kept for each shard, and collected when it is needed.
package shards
