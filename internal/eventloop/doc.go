// Package eventloop reads and writes many sockets from a few goroutines.
//
// With package net, each request wakes a goroutine and usually a thread, which is a third of the
// cost of a cheap request. An event loop instead waits in epoll and handles the request in a
// callback.
//
// Servers use [Socket], which works on every platform and with any connection:
//
//	Socket ──► net.Conn                      before Attach, or without a loop
//	   └─────► Conn ──► loop ──► epoll       Linux, two or more cores, a socket or TLS over one
//
// [Move] gives direct access to a [Conn], for callers that have their own fallback.
//
// # Vocabulary
//
//   - loop: an epoll instance and its sockets. There is one loop per two cores.
//   - runner: the goroutine that currently runs a loop's callbacks.
//   - turn: one callback for one ready socket.
//   - watchdog: the goroutine that replaces a runner whose callback is slow.
//
// # Invariants
//
//  1. A socket's read callbacks never overlap, and none runs after Serve has returned. A deferred
//     function may still run then.
//  2. A callback that blocks delays other sockets only until the watchdog notices, some 10 ms.
//  3. A priority socket waits for at most one batch of events and one slow callback.
package eventloop
