// Package oplog is what nodes tell each other about locks: entries, the log they
// stand in, snapshots, and the frames all of it travels in. It is pure: no clock,
// no goroutine, no I/O.
//
// # Vocabulary
//
//   - entry: one thing that the active node decided about one key.
//   - number: an entry's place in the log of its generation, from 1.
//   - log: the entries of a generation, as far back as they are kept. The active
//     node appends what it decides, a standby what it receives.
//   - snapshot: what a shard holds at a number of the log.
//   - position: how far a copy of the locks has got.
//   - frame: a message on the link between two nodes. Its first byte is its kind.
//
// Times travel as durations, so clocks need not agree.
package oplog
