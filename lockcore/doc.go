// Package lockcore implements locks with leases, FIFO queues and fencing tokens.
//
// A [Table] is a pure state machine without clock, goroutines, mutexes or I/O. Each call takes the
// current [Instant] and one command, and returns its decisions as a list of [Effect] values. The
// caller turns those into replies and log entries.
//
// # Vocabulary
//
//   - An acquire is a request for a key. It is granted, waits or times out.
//   - A holder is an acquire that a key was granted to.
//   - An acquire's [Limit] is the most holders that it tolerates. It is exclusive if it tolerates only
//     itself, and otherwise shared. A key has room for an acquire if the holders and the acquire
//     together exceed none of their limits.
//   - A lease is how long a key stays held, unless the holder renews ([Keep]) or releases it.
//   - A fencing token identifies a grant, and grows with every grant.
//   - The owner is the client that made an acquire. [Rights] decide whether a client of another
//     identity may release or renew its lock.
//   - An acquire is resendable if it has a tag and its client has an ID. Sending it again finds the
//     same waiter or holder, and the client can cancel it.
//   - A waiter is an acquire in a key's queue. A resendable waiter that loses its last connection is
//     disconnected. It keeps its place for a grace period, but is skipped until it is resent.
//   - A disconnected waiter is awaited instead of skipped if maintenance or a pause of the node has taken
//     its connection. No later acquire passes it, so it can block its key for the grace period.
//   - An offer tells a waiter to resend its acquire, and promises it a place. Later acquires count it as a
//     holder, and may take the other places. See [Acquire.Offer].
//   - A pool is a set of keys of which an acquire wants any few. See [Table.AwaitPool].
//
// # The life of a key
//
//	           acquire                 another acquire
//	unused ───────────────► held ─────────────────────────► held, with waiters
//	   ▲                    │  ▲                                    │
//	   └────────────────────┘  └────────────────────────────────────┘
//	     release or expiry       release or expiry grants the key
//	                             to the first connected waiter
//
// A shared acquire joins the holders if there is room and no connected or awaited waiter. Whenever a
// holder or waiter leaves, connected waiters are granted in order until one has no room or is awaited.
//
// # Standby tables
//
// A standby's table makes no decisions. It replays the active node's decisions through the Follow
// methods, no deadline fires, and all its waiters are disconnected. [Table.Promote] and
// [Table.Demote] switch between the two uses. Do not pass commands or ticks to a standby's table.
//
// # Invariants
//
// Errors from [Table.Check] and from the tests start with these names.
//
//  1. token-monotonic: successive grants of a key have growing tokens.
//  2. one-holder: an exclusive holder is alone, and shared holders exceed none of their limits.
//  3. fifo: no acquire is granted before an earlier waiter that is connected or awaited.
//  4. no-leak: an acquire has exactly one outcome: granted, timed out, cancelled, refused,
//     redirected or abandoned. Unless it is granted, nothing stays held or queued for it. The table
//     keeps no lock for an unused key.
//  5. no-stall: a key has no room for its first connected waiter, unless that is behind an awaited
//     one, waits for a pool, or the table is due at once.
//
// # Memory
//
// Locks lie in pages of 128, and take about 74 bytes each with their index. Their keys lie in cells of nearly
// their own length. Leases are ordered by page. A released lock is freed at once, so a few slots serve any
// number of keys. For merges, a table remembers the last tokens of its latest 256 keys, and of about as many
// earlier ones.
//
// The limit on memory counts 129 bytes a lock, and more if its key is longer than 26 bytes, because a standby
// can need that much during an upgrade.
//
// An exclusive holder is stored inside its key's lock. Shared holders each take a slot, and form a search
// tree, so a key stores no limit that could outlive them.
//
// Disconnected waiters are kept apart from connected ones, so skipping ten thousand of them costs nothing.
package lockcore
