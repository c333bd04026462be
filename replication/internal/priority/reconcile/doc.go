// Package reconcile merges another node's locks into the active node. That is needed in two cases:
//
//	partition heals:   rival ─── its grants, then its tombstones ──► active node
//	cluster restarts:  latecomer ─── the locks that it had saved ──► active node
//
// A node that returns with a journal from which the active node descends only in part sends the rest
// like a rival's grants.
//
// # Vocabulary
//
//   - rival: a node that was active at the same time as this one.
//   - tombstone: a release that another node may have missed. That node would keep the key locked.
//   - conflict: holders of one key that do not tolerate each other. The greater token wins.
//   - latecomer: a node that starts with saved locks after another node has become active.
//   - history: the active node's decisions since the cluster started, as hashes. It tells which of
//     a latecomer's locks are still valid.
//   - claimant: a client that released a lock which this node did not know. Its right to do so is
//     checked when the lock arrives.
//
// # Invariants
//
//  1. A lock whose release this node remembers is not merged.
//  2. Merging the same lock twice changes nothing, so an interrupted merge can start again.
//  3. Without a complete history, no saved lock is merged.
//
// The caller serialises all methods except Tracks, Observe and Conflicts.
package reconcile
