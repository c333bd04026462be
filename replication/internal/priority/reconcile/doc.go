// Package reconcile carries out the merges that package copies plans:
//
//	returning copy ─── ended locks, grants, renewals, tombstones ──► active node
//
// A node's own saved locks and the copies at a quorum's founding take the same path, without a link.
//
// # Vocabulary
//
//   - rival: a node that was active at the same time as this one.
//   - tombstone: a release that another node may have missed. It ends the locks of which no lineage
//     can tell, such as those that were renewed or granted on the other side.
//   - conflict: holders of one key that do not tolerate each other. The greater token wins.
//   - settled acquire: one that has had an answer here since a failover, which the failed node's grant must not undo.
//   - claimant: a client that released a lock which this node did not know. Its right to do so is
//     checked when the lock arrives.
//
// # Invariants
//
//  1. A lock whose release this node remembers is not merged.
//  2. Merging the same lock twice changes nothing, so an interrupted merge can start again.
//
// The caller serialises all methods except Tracks, Observe and Conflicts.
package reconcile
