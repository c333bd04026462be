// Package lockapi serves locks over HTTP and JSON. It translates each HTTP request into the lock
// protocol, so the node's queues, rules, quotas and audit trail apply as on the lock port. It does
// not know Caddy, and holds no state about locks.
//
//	HTTP ─► origin.go ─► request.go ─► handler.go ─► session.go ─► the active node
//	                     fields.go         │         connects and resends
//	                     path.go           ▼              ▲▼
//	                                   problem.go       pool.go
//
// members.go adds pools, memory.go counts waiters in the memory budget, and openapi.json describes the API.
//
// # Invariants
//
//  1. A request acts on exactly the key that it names, or is rejected.
//  2. The client ID of an acquire with an Idempotency-Key depends only on that header, the key and
//     the name. So every node resends the same acquire, and no request ever cancels it.
//  3. Any other acquire is cancelled if its caller cannot have received the token, and only then.
package lockapi
