// Package requestlock holds locks around HTTP requests. It is the working part of the lock
// directive, and reaches the lock servers through the Go client.
//
//   - A [Limiter] is one directive. Limiters with equal [Servers] share a client.
//   - A visit is one request on its way through all the limiters that it matches.
//   - A hold is the visit's claim on the key of one limiter.
//
// # Invariants
//
//  1. A request reaches the next handler only with its locks held and its caller present. The
//     exception is [Settings.Pass].
//  2. A request waits for a key only while it holds no key that comes later in the order of
//     compare. So requests cannot deadlock.
//  3. The visit's locks are released when its first limiter returns, and their loss cancels it.
//  4. A client stays open, and the node that it uses keeps running, while a limiter or a request
//     refers to it. So a reload drops no lock.
package requestlock
