// Package journal keeps a snapshot and the records after it in a directory, so that both outlive
// the process. It does not know what a record means: packages store and raftlog define that.
//
//	snapshot    magic | seed | epoch | records … | seal
//	segment-0   the records of an even epoch … | seal, once the next epoch has begun
//	segment-1   the same for an odd epoch
//
//	record      salt (4 bytes) | length (4) | CRC-32C (4) | payload
//
// # Vocabulary
//
//   - An epoch is the time in which records go to one segment. It begins with [Files.Restart] or
//     [Files.Rotate], and gets its snapshot later.
//   - The salt is derived from the epoch and a random seed. Segments are overwritten in place, which
//     is cheaper than appending, and the salt tells new records from the remains of old ones.
//   - A seal is an empty record. It shows that no record before it is missing.
//   - A torn record is an invalid one with no valid one after it. A crash can always leave one.
//
// # Invariants
//
//  1. The snapshot is replaced atomically, and is on the disk before its name is.
//  2. A reader needs the segment of the snapshot's epoch and the next one. So the caller commits an
//     epoch's snapshot before it rotates again.
//  3. Without a snapshot the directory counts as empty, so removing one file voids the journal.
//  4. Every version of the format stays readable. The magic has the version.
package journal
