// Package journal makes every durable write of a node. It keeps a snapshot and the records after it
// in a directory, and a small value in [Slots]. It does not know what a record means: packages
// store and raftlog define that.
//
//	snapshot    magic | seed | epoch | records … | seal
//	segment-0   sectors with the records of an even epoch … | seal, once the next epoch has begun
//	segment-1   the same for an odd epoch
//	reserve     space for a last snapshot on a full disk
//	slots       twice 16 KiB, each with one record: sequence number (8 bytes) | value
//
//	record      salt (4 bytes) | length (4) | CRC-32C (4) | payload
//	sector      salt (4) | number of its last record (4) | used (2) | records (498) | CRC-32C (4)
//
// # Vocabulary
//
//   - An epoch is the time in which records go to one segment. It begins with [Files.Restart] or
//     [Files.Rotate], and gets its snapshot later.
//   - The salt is derived from the epoch and a random seed. Segments are overwritten in place, which
//     is cheaper than appending, and the salt tells new sectors from the remains of old ones.
//   - A seal is an empty record. It shows that no record before it is missing.
//   - A torn record is the last one, if some of its sectors still have their earlier content. A crash
//     can always leave one.
//   - Damage is anything that a crash cannot leave: an invalid or missing sector, one of another
//     journal, or a missing file.
//
// # Invariants
//
//  1. The snapshot is replaced atomically, and is on the disk before its name is.
//  2. A reader needs the segment of the snapshot's epoch and the next one. So the caller commits an
//     epoch's snapshot before it rotates again.
//  3. Every sector that a record reaches, and the one after it, was valid before. A disk writes a
//     sector whole or not at all, so an invalid one is never a torn write. Only [Files.Lazy] gives that
//     up, for the space that a segment has gained since its last sync.
//  4. Only [Files.Discard] leaves a directory that counts as empty.
//  5. Every version of the format stays readable. The magic has the version. The segments of version
//     1 have no sectors, so damage at their end looks like a torn record.
package journal
