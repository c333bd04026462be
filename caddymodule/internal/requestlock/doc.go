// Package requestlock holds locks around HTTP requests. It is the working part of the lock
// directive, and reaches the lock servers through the Go client.
//
//   - A [Limiter] is one directive. Limiters with equal [Servers] share a client.
//   - A usage is what this process knows about one key template: its limiters, requests and metrics.
//     It outlives reloads. A line is the part of a usage that is about one key.
//   - A visit is one request on its way through all the limiters that it matches.
//   - A hold is the visit's slot, or its wait for one, at the key of one limiter or one of its upstreams.
//   - A [Proxy] is a reverse_proxy with lb_policy lock. Its judges decide which upstreams are out.
//   - A choice has the upstreams of one request, and an attempt is its try at one of them.
//   - A waiter is a request in this process's queue for upstreams. A place is an acquire in the server's queue.
//   - An arrival is a request as its caller sent it. If a reload outdates the visit while it waits,
//     the arrival starts over in the current configuration.
//
// The steps of a request, and their files:
//
//	arrival ─► body ─► visit, order ─► acquire ─► line ─► next handler ─► response
//	   ▲                                  │                    │
//	   └───────────── reload ◄────────────┤                upstreams (acquires here instead)
//	                                   refusal
//
// # Invariants
//
//  1. A request reaches the next handler only with its locks held and its caller present. The
//     exceptions are [Settings.Pass] and [Settings.PerUpstream].
//  2. A request waits for a key only while it holds no key that comes later in the order of
//     compare. So requests cannot deadlock.
//  3. The visit's locks are released when its first limiter returns, and their loss cancels it. The
//     locks of a request that starts over last until it has ended, except the upstream's lock.
//  4. A client stays open, and the node that it uses keeps running, while a limiter or a request
//     refers to it. So a reload drops no lock.
//  5. A request that has queued never goes on in a configuration that Caddy has shut down.
//  6. Each grant and each place has the note of the request that it serves.
package requestlock
