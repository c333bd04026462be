// Package registry tracks a node's open connections and named clients. It enforces the connection
// limits and picks the connection to evict.
//
//	Add ─► pending ──► admitted ──► closing ─► Remove
//	          │           ▲ ▼ rules change
//	          └─────► unauthorized
//
// # Vocabulary
//
//   - pending: the client has not sent a request yet.
//   - unauthorized: the access rules give the client no right at all.
//   - admitted: the connection counts against its identity's quota and fair share.
//   - closing: the connection is about to end and counts against no limit.
//
// A full node evicts unauthorized connections first, then pending ones. It evicts an admitted
// connection only if that has gone silent and its own identity needs the place.
package registry
