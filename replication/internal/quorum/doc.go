// Package quorum runs a node of a cluster with quorum replication, in place of package priority. The Raft
// library of etcd elects the active node and commits its decisions. The node sends a reply only after a
// majority of the voters has the decision on disk.
//
//	 shards ── decisions ─► round.go ── batches ─┐
//	                                             ▼
//	replies ◄─ service.Gate ◄─ committed round ─ engine.go ◄─► raft.RawNode
//	                                             ▲   │
//	                        ┌─ Raft messages ────┘   ▼
//	peers ◄─► linkevents.go ┼─ snapshots.go ◄──► raftlog ─► journal, shards
//	   (link.go, frames.go) └─ heartbeat.go ─► peers.go
//
// After each event, engine.go runs Raft until it is idle. An event is a frame, a tick (clock.go), a
// flush, the end of a disk write, or an operator's request. If it can change a role, the engine also
// lets each of these files make its transitions:
//
//	disk.go      a journal that fails or has been moved, and doubt about lost locks
//	peers.go     which peers are alive
//	founding.go  the first start of a cluster; gather.go merges the nodes' locks for it, and
//	             identity.go has the rules for Raft IDs
//	leader.go    when the tables begin and cease to decide
//	election.go  which node campaigns, and when; majority.go counts the voters
//	handoff.go   planned moves of the active role
//	members.go   adding and removing nodes
//	service.go   the node's role, and how sessions treat requests
//	leave.go     the switch to another replication mode
//
// # Vocabulary
//
//   - The leader is the node that Raft has elected. It becomes the active node once its first round is
//     committed.
//   - A round is a set of decisions and replies that the leader commits together. Only one round is in
//     flight, that is, proposed but not committed.
//   - A member is a node that the Raft log lists. It is a learner until it has caught up, and then a
//     voter.
//   - A peer is any other node that is a member or is in the configured peers list.
//   - A node's Raft ID is stored with its log. A node that loses its disk has also forgotten its votes, so
//     it takes a new ID and joins as a learner, even at the same address.
//   - A founding creates the first snapshot of a cluster. The cluster is formed once it has committed an
//     entry.
//
// # Invariants
//
//  1. one-lease: the leader sends a reply only after it has committed a round that it proposed after the
//     decision. So every later leader has the decision, and no earlier leader can still answer.
//  2. If the process was paused while a round was in flight, that round releases no replies. They wait for
//     the next round.
//  3. A node that stops leading closes the connections whose replies still wait for a round.
//  4. Only all listed nodes together, or an operator's recovery, can found a cluster.
//  5. The engine uses no random numbers.
//
// # Where this differs from the library's usual use
//
// Each item names its test, which is in this package or in package sim.
//
//   - The engine never ticks a follower's Raft node. It schedules the elections itself, so that the best
//     node leads within a round trip, and a simulation can be repeated.
//     (TestFirstListedFollowerIsElectedAtOnce)
//   - A leader that must step down restarts its Raft node from the log. The library has no call to step
//     down, and would keep a leader whose disk has failed. (TestLeaderWithFailedDiskStepsDownAtOnce)
//   - A candidate asks for votes only after it has synced its term. Otherwise it could win, crash, and
//     lead the same term again with other entries. (TestCandidateAsksForVotesOnlyAfterItsTermIsStored)
//   - A query waits for a round instead of using ReadIndex, because the leader's tables contain decisions
//     that are not committed. (TestQueryIsAnsweredOnlyAfterARound)
//   - The leader drops appends that only announce a new commit index. The library always produces them,
//     which would double the messages of a round. The next round or heartbeat carries that index too.
//     (TestRoundTakesOneAppendForEachFollower)
//   - A node whose journal has failed keeps running, but ignores Raft's messages. The library expects such
//     a node to exit, but it can still redirect clients and repair its journal.
//     (TestNodeWithFailedDiskTakesNoEntries)
//   - A follower that is told a commit index beyond the end of its log joins again as a new node. The
//     library would panic. (TestNodeRestoredFromBackupJoinsAsNewNode)
//   - A follower loads a snapshot into its tables before Raft accepts it, because two copies of the locks
//     may not fit into memory. If the transfer fails, the follower reloads its own locks.
//     (TestFollowerKeepsItsOwnLocksIfTheSnapshotBreaksOff)
//   - A Raft ID is unique within one cluster, and not for all time. A node keeps its ID when a cluster
//     that is not formed is founded again, because the founder must name all voters at once. That is safe
//     because every message carries the cluster's ID, and a node never returns to an earlier cluster. A
//     node takes a new ID if it was removed, moved or recovered, or may have lost any part of its log.
//     (TestRemovedNodeReturnsWithNewID, TestCopiedDataDirectoryMakesNoSecondVoter)
//   - The leader ends a quorum with a change of members that changes none, [raftlog.EndOfQuorum].
//     (TestLeaderThatIsCutOffDoesNotLeaveQuorum)
//
// # Locking
//
// The exported methods of [Engine] take its mutex, except Record and RecheckClock. Package engine has
// the lock order.
package quorum
