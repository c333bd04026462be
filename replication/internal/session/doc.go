// Package session serves client connections: it reads requests, checks them, passes them to the
// shards, and queues the replies.
//
//	socket ─► read.go ─► dispatch.go ─► lockrequest.go ─► shard ─► deliver.go ─► outbox ─► socket
//	           lines      H, P, X         A, R, K, C, Q
//	                                        ▼   ▲
//	                                      buffer.go   while the node may not decide
//
// registry.go and identities.go limit the connections, and clients.go numbers those of one client.
// principal.go applies the access rules and revocation lists to a connection, and rulechange.go
// applies new ones. guesses.go detects clients that guess fencing tokens. pipe.go stands in for the
// socket of a client inside the process.
//
// # Vocabulary
//
//   - handler: the goroutine in [Server.Serve]. An event loop usually reads in its place, and hands
//     back whenever something has to be waited for.
//   - plain client: one that has sent neither H nor P, such as a person with nc.
//   - batch: the requests of one read. Their replies and log entries are sent together.
//   - buffered request: one that waits until this node or another one may decide.
//
// # Invariants
//
//  1. The lock requests of one connection reach the tables in the order sent.
//  2. A connection only moves forward: open, draining, closing, closed.
//  3. No request of a closed connection is applied. The state is checked under the shard's mutex,
//     and closing then visits every shard to undo the acquires that were quicker.
//  4. No goroutine waits for the socket of another connection.
package session
