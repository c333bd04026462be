// Package load generates load on a lock server and measures throughput and latency. It writes raw
// protocol lines, so the results show the server without a client library.
//
//	workload, err := load.ParseWorkload("8x64")
//	result, err := load.Run(ctx, load.Config{Dial: dial, Workload: workload, Duration: 10 * time.Second})
//
// # Vocabulary
//
//   - pair: an acquire and its release. In a contended workload, a pair is a handover.
//   - [Conn]: one connection, driven by a shared event loop or by its own goroutine.
//   - [Slot]: a sequence of requests for one key on a connection, with one in flight at a time.
//   - [Script]: chooses a slot's next request after each reply.
//
// # How it works
//
//	Run ── Workload ──► Script ──► Conn ─── requests ───► server
//	 ▲                    ▲         │  ◄─── replies ────
//	 │                    └─ Slot ──┘
//	 └── Progress, Result: pairs, Histogram
//
// Most programs need only [Run]. Conn and Script are exported for benchmarks with other request
// patterns or other servers.
//
// # Failovers
//
// Run fails when its node does. A [Follower] continues on the next active node and reports each
// [Interruption]. It splits the workload into segments, which are runs with their own connections
// and keys. Raw connections do not search and retry as an application does, so the Follower times
// the recovery with a Go client, the witness. The witness only renews one lock while the load gets
// replies.
//
// # Invariants
//
//  1. A unit is counted only after the op, key and token of its replies have been checked. Tokens
//     must grow on each connection. A contended key must have one holder at a time, and its tokens
//     must grow across connections.
//  2. A run uses only keys that start with "bench/" and a random string.
//  3. After a stop or a rejected request, a connection releases its locks and acquires no more.
//     The locks of a broken connection stay held until their leases expire, or a Follower releases
//     them.
//  4. Run ends its goroutines and closes its connections before it returns.
package load
