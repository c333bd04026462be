// Package oplog holds the replication log and encodes the frames that nodes exchange. It has no
// clock, goroutines or I/O.
//
// # Vocabulary
//
//   - An entry is one decision of the active node about one key.
//   - An index is an entry's place in the log of its generation, starting at 1.
//   - The log retains the latest entries of a generation. The active node appends its decisions,
//     and a standby appends the entries that it receives.
//   - A snapshot is the content of one shard at an index, as a sequence of records. A record is a
//     held lock or a waiter.
//   - A position says how recent a node's copy of the locks is.
//   - A fact is a named value after the fixed fields, which a reader may skip. See [Facts].
//   - A frame is one message on a link. Its first byte is its [Kind], and the rest is its body.
//
// # Replicating to a standby
//
//	standby                active node
//	   ────── Join ──────►   the standby's position
//	   ◄───── Begin ──────   the index at which the stream starts
//	   ◄──── Snapshot ────   each shard, unless the log covers the gap
//	   ◄──── Entries ─────
//	   ─────── Ack ──────►
//
// # Invariants
//
//  1. Times are encoded as durations, so the nodes' clocks need not agree.
//  2. Encodings never change, because other releases read them. testdata/sent.txt pins the bytes.
//     They grow only by facts.
package oplog
