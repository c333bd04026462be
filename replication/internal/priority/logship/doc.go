// Package logship copies the locks from the active node to its standbys.
//
//	      active node                                        standby
//	shards ─► oplog.Log ─► Sender ── snapshots, entries ─► Receiver ─► shards
//	replies ◄── gate ◄───────┘ ◄──────── acknowledgements ────┘
//
// # Vocabulary
//
//   - join: a standby asks for the entries that it lacks, and for all later ones.
//   - fetch: a node about to become active copies a more complete standby, once.
//   - follower: the sender's record of a peer that has joined or fetches.
//   - round: with synchronous replication, one batch of entries to each standby, and its acknowledgements.
//   - lead: with asynchronous replication, the number of entries by which replies may be ahead of a standby.
//
// A follower goes from snapshotting through streaming to in sync. A receiver goes from joining
// through loading to following.
//
// # Invariants
//
//  1. A receiver applies entries in order and without gaps.
//  2. A snapshot shows one shard at one index. The receiver skips that shard's entries up to it.
//  3. A shard keeps its old content until its whole snapshot has arrived. So an interrupted copy
//     is stale, never empty.
//  4. With synchronous replication, no reply leaves before every standby in sync has its entry.
//
// The caller serialises all methods of [Sender] and [Receiver], unless a method says otherwise.
package logship
