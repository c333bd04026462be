// Package raftlog is a node's Raft log and the state machine that it drives: the lock tables. The log
// is kept in memory for the Raft library, and in the journal for the next start.
//
//	leader:    shards ─► Batcher ─► Raft ─► Log.Append ─► journal
//	follower:                       Raft ─► Log.Append ─► journal
//	                                  └───► Log.Apply ──► shards
//
// # Vocabulary
//
//   - An entry is one of Raft's. Its content is a batch, a change of members, or nothing.
//   - A batch has an instant, a generation, and any number of decisions in the format of package
//     oplog. A node that applies them needs no clock, limit or rule of its own.
//   - Log time is the instant of the last applied batch. It is the tables' time on every node. Only
//     a leader's clock advances it, so it stands still while there is no leader.
//   - The leader's tables run ahead of the log, because they decide before a batch is committed.
//   - A mark is the number of decisions that a shard reflects. A snapshot has one for each shard, so
//     it can be taken while decisions go on.
//   - A rewrite replaces the whole journal by a snapshot and the entries after it.
//
// # Invariants
//
//  1. No response of Raft leaves before the entries, the term and the vote before it are synced.
//  2. Tables that do not lead reflect only committed decisions. A leader that steps down ahead of
//     the log loads its tables again, and so does a follower whose snapshot does not arrive whole.
//  3. A snapshot becomes valid only once all decisions that it reflects are committed.
//  4. A node that forgets any part of its log never uses its ID in that cluster again.
//
// The caller holds [Parts.Mutex] for every method. Only a [Batcher] and an [Incoming] do not
// need it.
package raftlog
