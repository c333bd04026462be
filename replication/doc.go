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
// This package only wires up the parts and re-exports their types. Its subpackages are internal in
// spirit: apart from the types named here, they may change in any release.
//
//	clients ◄─► session ─► shards ─► logship ◄─► peer ◄─► other nodes
//	               │        │  │        ▲          │
//	          read ▼        ▼  ▼        │          ▼
//	          service.State  observers  └────── cluster ◄─► role
//	               ▲                              │  │
//	               └─────────── writes ───────────┘  └─► store, reconcile
//
// Serving clients:
//
//   - session reads, checks and buffers requests, and outbox writes the replies.
//   - registry tracks connections, and quota counts keys, waiters and memory.
//   - auth applies the rules of access and the lists of revocation.
//   - shards holds the lock tables. Its observers are audit, events and reconcile.
//
// Being a cluster:
//
//   - role decides which node is active, and cluster applies its decisions.
//   - service says whether this node may decide about locks.
//   - logship copies the locks to standbys, in the format of oplog, over the links of peer.
//   - reconcile merges the locks of two nodes, and store keeps them over a restart.
//   - upgrade keeps shared locks from older peers, and selfcheck pings this node's own address.
//
// Shared: config (options), env (clocks and loggers), eventloop (sockets), logline (log limits) and
// arrivals (eviction order).
package replication
