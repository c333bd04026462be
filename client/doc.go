// Package client is the Go client of a caddylock server or cluster. It acquires, renews and
// releases locks, and reports when one is lost.
//
//	locks, err := client.New([]string{"lock1:7301", "lock2:7301"})
//	...
//	err = locks.Do(ctx, "reports/daily", func(ctx context.Context) error {
//		return writeReport(ctx, client.TokenFrom(ctx))
//	})
//
// A lock is exclusive by default. [Shared] makes it a read lock and [Limit] a semaphore.
// [Client.DoAll] locks several keys, and [Client.DoAny] any free one of a pool. [WithAtLeast] runs a
// scheduled job only once.
//
// # Terms
//
//   - The lease is how long the server keeps a lock without a renewal.
//   - The wait is how long an acquire stays in the queue of a held key.
//   - The fencing token identifies a grant. It is greater than every earlier token of any key.
//   - A lock is lost if its lease expires by this process's clock, which counts suspensions, or if
//     the server reports it as not held. [WithAtMost] and [ErrCopied] also end a lock as lost.
//   - An operation is one use of a method such as [Client.Acquire]. It may take several attempts,
//     and looks for a server for the time set by [WithUnavailableAfter].
//
// # Lost locks
//
// A running program learns of a loss through [Lock.Done] or the context of [Client.Do]. A paused
// program does not, so long work calls [Check] between its steps. A pause can still fall between the
// check and a write. A failover or a partition can also give a key two holders. Where
// that matters, the protected resource must reject stale tokens. See package
// [github.com/caddylock/caddylock/client/fence].
//
// # Connections
//
// All goroutines share one connection to each address, or two if there is only one address. The
// client redials a broken connection. It sends requests to the active node and follows redirects.
// The manual's page docs/reference/clients.md has a table of a connection's times, with their
// defaults and reasons.
//
// # Invariants
//
//  1. A [Lock] ends exactly once: it is released, detached or lost.
//  2. A lock expires in the client no later than at the server.
//  3. An acquire that is resent on another connection is the same acquire. It keeps its place in
//     the queue and never waits for itself.
//  4. The end of a context ends the operation but not its cleanup. The client still cancels the
//     acquire or sends the release, in the background if necessary.
//  5. The client never releases a lock while a function of [Client.Do] runs under it, except at the
//     time of [WithAtMost].
//  6. A client that finds its ID in use by another process takes a new one. It neither renews nor
//     releases the locks of the old ID.
package client

// A request passes through these types:
//
//	acquisition, idempotentCall   retry one operation until it has a result
//	        │
//	serverPicker                  paces the attempts and gives up with ErrUnavailable
//	        │
//	router ◄───── link            the router tracks the active node; each link dials one address
//	        │
//	conn                          writes calls, matches replies to them, sends pings
//
// A call is one attempt on one connection. To give up a connection is to send X with its number,
// after which the server ignores requests still in transit on it. A hint is an address that a
// server named as active. A replay repeats recent releases and cancellations at a new active node.
//
// A link reconnects in these terms (link.go, dial.go and aside.go):
//
//   - A round is one try of a link to connect: a first dial and its spares. It ends when any of them
//     succeeds, or when the first fails and the round has no extended dial. A failed round is unanswered
//     if the server had accepted the first dial, and still owed its answer at half of the dial timeout.
//     Such a server is probably busy.
//   - An extended dial, with a later deadline, joins a round whose lookup is slow, unless the user has
//     set the dial timeout or a dialer. The round then ends when any dial succeeds or the extended
//     one fails.
//   - A spare is a further dial that joins a silent one while an operation waits, because the address
//     may also lead to a live node. Once an operation has waited for an unanswered round, the link
//     starts no spares while its rounds stay unanswered.
//   - A twin is the other link of a client that has a single address, and therefore two links to it.
//   - A link stands aside when it stops dialling for a while, so that a busy server can give every
//     client a first connection. It does so after an unanswered round, if its twin has the active node
//     or keeps a dial waiting at that server. It is recalled early when that no longer holds, or when
//     an operation needs a connection and none has waited for the link's unanswered rounds.
//
// The lock order is router.mu, conn.mu, lockSet.mu. No mutex is held while logging or calling a
// hook.
