// Package peer maintains the links between the nodes of a cluster: one authenticated, two-way
// stream of frames to each other node. It dials, authenticates, reads, writes and redials. The
// caller decides what the frames mean.
//
//	links := peer.New(handler)
//	links.Configure(peer.Config{Self: "a:7301", Peers: []string{"b:7301"}, Secrets: []string{"…"}})
//	err := links.Accept(conn, first) // for each connection that starts with "PEER"
//	links.Close()
//
// # Vocabulary
//
//   - address: a node's only name, at which its peers reach it. It is compared as text.
//   - incarnation: the random ID of a [Links]. It changes when the process restarts.
//   - dialler, acceptor: the two sides of a handshake.
//   - link: a connection that has completed the handshake.
//   - slot: the state of one peer, which holds its registered link and its dialler.
//   - stranger: a connection that has not authenticated.
//
// # The handshake
//
//	dialler                                               acceptor
//	   │  PEER 1-1 <self> <target> <incarnation> <nonce>     │
//	   │ ───────────────────────────────────────────────────►│ check both addresses
//	   │                    PEER 1 <incarnation> <nonce>     │
//	   │ ◄───────────────────────────────────────────────────│
//	   │  PROOF hmac-sha256(secret, "dial" + both lines)     │
//	   │ ───────────────────────────────────────────────────►│ verify, register
//	   │  PROOF hmac-sha256(secret, "accept" + both lines)   │
//	   │ ◄───────────────────────────────────────────────────│
//	   │ verify, register                                    │
//	   │ ◄══════════ frames: 4 bytes of length, payload ════►│
//
// A line has at most 512 bytes, including its newline. In place of either of its lines, the
// acceptor may send "PEER refused <code>". The codes are version, unknown-node, not-me,
// same-address, secret, busy, duplicate and address-taken.
//
// Both nonces are fresh, so a proof cannot be replayed. The lines name both nodes, so a proof is
// useless at another node. Frames are neither encrypted nor signed; that is left to TLS.
//
// # Versions
//
// The hello carries the dialler's range of versions, and the answer the highest common version.
// If there is none, the acceptor refuses. So that all releases can report this, two things never
// change: the hello starts with "PEER", a space and the range, and a refusal keeps its form. A
// release may append fields to the hello and the answer. Older nodes ignore them.
//
// # Relays
//
// A dialler that appends "relay" to its hello asks for a connection that is no link. The acceptor
// appends the same to its answer, and after the proofs passes the connection to
// [Config.ServeRelay]. A dialler of release 0.20 hangs up if the answer lacks the word.
//
// # Competing links
//
// Both nodes dial while they have no link, so two links may come up at once. Both sides apply the
// same rule. The second link replaces the first if the first has ended, if it has received no
// frame for twice [Config.Redial], or if the same node dialled both. Otherwise the link dialled by
// the node with the smaller address stays. A node dials no link while it has one.
//
// If the first link is live and the second has another incarnation, two nodes share one address.
// The second link is rejected and logged, so the working node keeps its link. If the address does not
// lead to the second node, that one is a clone. Its dials are rejected from then on, also while there
// is no link, until a dial of the address reaches it.
//
// # Invariants
//
//  1. A stranger causes no call of the [Handler], and changes only the log limiters' bounded state.
//  2. At most one link to an address is up. Between its Up and its Down, there is no other Up and
//     no DialFailed for that address.
//  3. Each Up has exactly one Down, which is the last call for the link.
//  4. The Handler is never called under a mutex that [Link.Wake] or [Link.Close] needs.
//  5. A Wake is followed by a Pull, unless the link ends.
//  6. After [Links.Accept] returns, its connection is unused. After [Links.Close] returns, no
//     goroutine of the Links is running, except in ServeRelay.
package peer
