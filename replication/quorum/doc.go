// Package quorum runs a node of a cluster with quorum replication, in place of package cluster. The
// Raft library of etcd elects the active node and commits its decisions. No reply leaves before a
// majority has its decision on disk.
//
//	             ┌──────────── heartbeats ───────────► peers.go ─► election.go, founding.go,
//	peers ◄─► links.go                                             members.go, handoff.go, leave.go
//	             └── Raft messages ─► engine.go ◄─► raft.RawNode
//	                                    │    └─────► raftlog ─► journal, shards
//	shards ─► raftlog.Batcher ─► leader.go ─► AckGate ─► replies
//
// # Vocabulary
//
//   - The leader is Raft's. It is the active node once its first batch is committed.
//   - A round is the decisions and replies that are committed together. One is in flight at a time.
//   - A member is a node that the log lists. It is a learner until it has caught up, then a voter.
//   - A node is known by a random ID, which is lost with its disk. So a node without its votes is a
//     stranger at a known address, and joins as a learner.
//   - A founding creates the first snapshot of a cluster. The cluster is formed once it has committed
//     an entry.
//
// # Invariants
//
//  1. one-lease: a reply leaves only after a round that began after its decision is committed. So
//     every later leader has the decision, and no earlier leader can answer any more.
//  2. A round that was in flight during a pause of the process releases no reply. The next one does.
//  3. A node that stops leading closes the connections whose replies still wait.
//  4. A cluster is founded only by all nodes of the list together, or by an operator's recovery.
//  5. The engine has no randomness. It times the elections itself, by priority, and never lets a
//     follower's Raft node tick.
//
// # Locking
//
// Exported methods of [Engine] take its mutex, except Record. The lock order is: a connection's
// requests, the engine, a shard, and then the batcher and the outboxes. Only the loading of a
// snapshot waits for the disk under the mutex.
package quorum
