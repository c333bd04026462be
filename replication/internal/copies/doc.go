// Package copies decides what happens when copies of the locks meet. It is pure: it takes descriptions of
// copies and the time, and both engines apply its answers.
//
// # The rule
//
// A lock that a client may hold is kept, unless one side is known to have seen it end. A copy has seen a lock
// end if it once had that lock with the same lease, and lacks it now.
//
//	question                       answer
//	what is merged?                [Returning.Into], [Ended.Includes]
//	who must pass on a copy?       [Peer.NeedsStandbyCopy], [Descent.LosesLocksTo]
//	what stays unknown?            the events of [Standing] and [View]
//	which peers are awaited?       [View.Awaited], [View.AwaitsFollowed]
//	when may a journal go?         [Peer.ReplacesJournal]
//
// # Vocabulary
//
//   - A copy is a set of all locks as of some moment, in memory or on a disk.
//   - Its [Lineage] lists the logs from which it descends, and its [Gap] says what it may lack.
//   - A returning copy comes from a rival, from the files of a starting node, or to the founding of a quorum.
//   - A node is in [Doubt] if it may lack locks that clients still hold.
//
// # Invariants
//
// The twin in this package's tests checks the first three in all short histories of three nodes.
//
//  1. A merge drops no lock that a client may hold, unless both sides have granted its key. Then
//     [lockcore.Table.Merge] keeps the greater token. The twin has no keys, so it sees no such conflict.
//  2. A merge frees a lock that one side has released, if both had it from its log with its first lease.
//  3. A node that learns of a copy that it has not merged is in doubt.
//  4. Every doubt ends when the longest lease that may be lost has ended.
package copies
