// Package quorum runs a node of a cluster with quorum replication, in place of package priority. The
// Raft library of etcd elects the active node and commits its decisions. No reply leaves before a
// majority has its decision on disk.
//
//	             ┌──────────── heartbeats ───────────► peers.go ─► election.go, founding.go,
//	peers ◄─► links.go                                             members.go, handoff.go, leave.go
//	             ├── snapshots ─► transfer.go ◄─► raftlog
//	             └── Raft messages ─► engine.go ◄─► raft.RawNode
//	                                    │    └─────► raftlog ─► journal, shards
//	shards ─► raftlog.Batcher ─► leader.go ─► Gate ─► replies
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
//  5. The engine has no randomness.
//
// # Where this differs from the library's usual use
//
// Each item names its test, which is in this package or in package sim.
//
//   - Followers never tick. The engine times the elections, so that the best node leads within a round
//     trip, and a simulation can be repeated. (TestFirstListedFollowerIsElectedAtOnce)
//   - A leader that must step down restarts its Raft node from the log. The library has no call for
//     that, and keeps a leader whose disk has failed. (TestLeaderWithFailedDiskStepsDownAtOnce)
//   - A request for votes waits until its term is synced. Otherwise a candidate could win, crash, and
//     lead the same term again with other entries. (TestCandidateAsksForVotesOnlyAfterItsTermIsStored)
//   - A query waits for a round and not for ReadIndex, because the leader's tables show decisions that
//     are not committed. (TestQueryIsAnsweredOnlyAfterARound)
//   - An append that only announces the commit index is not sent. The library cannot turn it off, and
//     it doubles the messages of a round. The next round or heartbeat has that index too.
//     (TestRoundTakesOneAppendForEachFollower)
//   - A node whose journal fails ignores Raft's messages. The library expects such a node to end, but
//     it can still redirect clients, and repair its journal. (TestNodeWithFailedDiskTakesNoEntries)
//   - A commit index beyond the end of the log makes the node join as a new one, where the library
//     would panic. (TestNodeRestoredFromBackupJoinsAsNewNode)
//   - A snapshot fills the follower's tables before Raft accepts it, because two copies of the locks
//     may not fit into the memory. If it fails, the follower loads its own locks again.
//     (TestFollowerKeepsItsOwnLocksIfTheSnapshotBreaksOff)
//   - IDs are unique within one founding, and not for all time. A node keeps its ID when an unformed
//     cluster is founded again, because a founder must name all voters at once. Every message has the
//     cluster's ID, and a node never returns to an earlier one. A node that was removed, moved or
//     recovered, or has lost any of its log, takes a new ID. (TestRemovedNodeReturnsWithNewID,
//     TestCopiedDataDirectoryMakesNoSecondVoter)
//   - The end of a quorum is the removal of an ID that no node has, because the previous release halts
//     on any other new entry. (TestLeaderThatIsCutOffDoesNotLeaveQuorum)
//
// # Locking
//
// Exported methods of [Engine] take its mutex, except Record. The lock order is: a connection's
// requests, the engine, a shard, and then the batcher and the outboxes. Only a node that loads its
// own locks again waits for the disk under the mutex.
package quorum
