// Package raftlog holds a node's Raft log, and applies it to the lock tables. It keeps the log in memory
// for the Raft library, and writes it to the journal for the next start.
//
//	leader:    shards ─► Batcher ─► Raft ─► Log.Append ─► journal
//	follower:                       Raft ─► Log.Append ─► journal
//	                                  └───► Log.Apply ──► shards
//
// # Vocabulary
//
//   - An entry is an element of the Raft log. It holds a batch, a change of members, or nothing.
//   - A decision is one change to a lock table, in the format of package oplog. It states a result, so a
//     node applies it without consulting its own clock, limits or rules.
//   - A batch holds any number of decisions, together with the leader's time and generation.
//   - Log time is the time of the last applied batch. The tables of all nodes use it. Only a leader's
//     clock advances it, so it stands still while there is no leader.
//   - The leader's tables run ahead of the log, because they make a decision before Raft commits it.
//   - Decisions are numbered across all shards. A shard's mark is the number up to which it is current.
//     A snapshot stores each shard's mark, so the node can copy the shards while decisions go on.
//   - A rewrite replaces the whole journal with a new one, written from the log in memory.
//
// # Invariants
//
//  1. The log releases a response of Raft only after it has synced the entries, the term and the vote that
//     precede the response.
//  2. A follower's tables contain only committed decisions. A leader that steps down with uncommitted
//     decisions reloads its tables, and so does a follower that receives only part of a snapshot.
//  3. A snapshot becomes valid on the disk only after Raft has committed every decision in it.
//  4. A node that loses any part of its log never uses its Raft ID in that cluster again.
//
// The caller holds [Parts.Mutex] for every method, except for [Log.Close] and those of [Batcher] and
// [Incoming]. No method accesses the disk while it is held.
package raftlog
