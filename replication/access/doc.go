// Package access decides which clients and operators may do what with which keys. It does no I/O
// and reads no clock: callers supply the credentials and the time, and report any denial.
//
//	Policy ──Rules()──► Rules ──Identify(Credentials)──► Client ──May(right, key)──► bool
//
// # Vocabulary
//
//   - credentials: a certificate that TLS has verified, an access token, both or neither.
//   - identity: a client's name in the rules. A client without one is anonymous.
//   - grant: a right on a key or on a key prefix.
//   - denial: a rule of the same form that takes a right away.
//   - shared rule: a grant or denial that applies to all clients.
//   - viewer: a client in the role of an operator, who sees the keys that the client may query.
//   - fixed limit: a rule that sets the limit of holders for acquires of a key.
//   - quota: the configured limits of one identity.
//   - fair share: the part of a server-wide limit that one identity may use.
//
// # Invariants
//
//  1. A request that no grant covers is denied.
//  2. A denial wins over every grant, so the order of grants and denials does not matter.
//  3. A key with {identity} never gives one client the keys of another. So the rules reject "{identity}*",
//     and overlapping names such as "a" and "a/b". A "*" in a name is an ordinary character.
package access
