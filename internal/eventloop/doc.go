// Package eventloop reads and writes many sockets from a few goroutines.
//
// With package net, each request wakes a goroutine and usually a thread, which is a third of the
// cost of a cheap request. An event loop instead waits in epoll and handles the request in a
// callback.
//
// Servers use [Socket], which works on every platform and with any connection:
//
//	Socket ──► net.Conn                      before Attach, or without a loop
//	   └─────► Conn ──► loop ──► epoll       Linux, GOMAXPROCS above 1, a socket or TLS over one
//
// [Move] gives direct access to a [Conn], for callers that have their own fallback.
//
// # Vocabulary
//
//   - loop: an epoll instance and its sockets.
//   - runner: the goroutine that currently runs a loop's callbacks.
//   - turn: one callback for one ready socket.
//   - round: the turns for one call of epoll, and then the writes that they have deferred.
//   - errand: a short call that blocks, which a loop with time to spare makes between two rounds.
//   - watchdog: the goroutine that replaces a runner whose callback is slow, and counts the loops
//     that the load needs.
//
// A process begins with one loop, and every socket begins in it. While the loops are nearly always busy,
// the pool adds more, up to one less than there are cores. Whenever their number changes, the sockets are
// dealt out anew, each after its next turn.
//
// A loop sleeps as soon as it has no input. Polling would answer a single fast caller sooner, but it
// wastes a core, and on a busy machine each poll loses a time slice. A loop writes each socket with a
// system call of its own, because io_uring gains nothing below saturation or with TLS.
//
// # Invariants
//
//  1. A socket's read callbacks never overlap, even while it moves to another loop. None runs after
//     Serve has returned, but a deferred output may still be flushed then.
//  2. A callback or errand that blocks delays other sockets only until the watchdog notices, some 10 ms.
//  3. A priority socket waits for at most one round, one errand and one slow callback.
//  4. A process without input uses no processor time here.
//  5. An errand that a loop has taken runs exactly once.
package eventloop
