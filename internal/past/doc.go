// Package past turns what the nodes remember into one answer to "why did this job wait?". The admin API
// gives that answer to the command and the status page, and the simulator checks it against the truth.
//
//	a node's record ──► RecordOf ──► Parts ─────────────┐
//	other records of that key or pool ──────────────────┼─► Explain ─► Causes
//	each node's coverage ──► CoverageOf ──► Outages ────┘
//
// # The rule
//
// Every second of a wait is accounted for: by a holder, by an earlier waiter, by an outage, or as unknown.
// No cause is false. An outage goes before a holder, which could not have released its lock meanwhile.
//
// # Its bounds
//
//   - A gap of up to [Resolution] has no cause of its own, and an outage counts from a second. A node that
//     serves for less than a millisecond may not interrupt it.
//   - The history overlooks brief holds, and brief gaps between holds. Several can follow each other, as when
//     clients return after a fault. So for about a quarter of a second, a key with room can count as held, or
//     a held one as unknown. A job that is named did hold the key or wait ahead at that time.
//   - Times are on the clock of the node that recorded them. It dates an inherited holder or waiter by its
//     arrival in the copy or the journal, which can be a little late. So a wait that spans a restart can
//     appear a second too short. A jump of that clock, or a suspended machine, shifts the times.
//   - A time in which no node ran is unknown once a node has joined whose history begins later.
//   - A full audit trail is an outage, although an expiry still passes its key to the next waiter.
//   - A failed node counts as active until a peer notices. One that does not answer may have been active
//     unseen.
//   - A node records what it has decided, even if a failover or a merge undoes that decision. A quorum's
//     leader marks such records as unconfirmed.
//   - After a change of the active node, only the few most telling records of a deep queue explain a wait.
//     Time that they do not cover is unknown. The same holds if a node steps down and becomes active again.
//   - A holder that a merge removes leaves no trace, so its part of a wait is unknown. Or that part goes
//     to an earlier waiter that needed more than the other holders had left, such as two members of a pool.
package past
