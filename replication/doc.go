// Package replication is a lock server, alone or as one node of a cluster. It knows nothing of
// Caddy: create a [Node], start it, and pass it connections.
//
//	node := replication.NewNode()
//	err := node.Start(ctx, replication.Settings{Options: replication.DefaultOptions(), Storage: storage, Log: log})
//	…
//	err = node.Serve(conn) // on one goroutine per connection, for clients and peers alike
//	…
//	err = node.Shutdown(ctx)
//
// This package only wires up the parts and re-exports their types. Apart from the types named here,
// its subpackages may change in any release. Most of them are under internal:
//
//	clients ◄─► session ─► shards ─► observers: audit, events, history
//	               ▲          │ every decision
//	          read │          ▼
//	            service ◄── engine ◄─► peer ◄─► other nodes
//	                          │ one of two
//	             ┌────────────┴────────────┐
//	          priority                   quorum
//	  role, logship, reconcile          raftlog
//	             │                         │
//	             └─► store ─► journal ◄────┘
//
// Serving clients:
//
//   - session admits connections, applies the rules of access, and checks and buffers requests. Its
//     outbox writes the replies.
//   - shards holds the lock tables, and quota counts keys, waiters and memory.
//   - service says whether this node may decide about locks, and when a reply may leave.
//   - access evaluates the access rules, and revocation checks certificates against revocation lists.
//   - relay carries the connections of a standby's HTTP handlers to the active node.
//
// Informing operators:
//
//   - audit writes the audit trail and keeps recent denials, and events streams decisions to watchers.
//   - history remembers long waits, scheduled runs and the node's load, and copies the peers' records.
//   - deadlock searches the tables for clients that wait for each other.
//
// Being a cluster:
//
//   - engine is the contract of the two engines, and has what they share.
//   - selfcheck finds out whether clients can reach this node.
//   - priority is the engine for async and sync replication. role decides which node is active,
//     logship copies the locks to standbys, and reconcile merges the locks of two nodes.
//   - quorum is the engine on Raft, and raftlog keeps its log.
//   - copies decides for both engines what a returning copy of the locks adds, and what stays in doubt.
//   - store keeps the locks over a restart, in the storage and in the journal on the node's disk.
//
// Shared: config (options), env (clocks and loggers) and oplog (the encoding of decisions). stream
// exports the type of a position in the log. The links between nodes (peer) and the socket I/O
// (eventloop) are in the internal directory at the top of the module.
//
// For tests: sim simulates whole clusters, and hosttest runs whole nodes for the tests of their parts.
package replication
