// Package handshake makes TLS handshakes take turns, so that a rush of clients ends by itself.
//
// A server that computes all handshakes at once finishes each one after its client has given up. The
// clients then dial again, so the overload lasts, and it starves the open connections too. Serving in
// order of arrival does not help, because the oldest client is the next one to leave.
//
// A [Conn] therefore holds a complete hello back until the [Queue] gives it a turn. The turn covers the
// server's answer, which is most of its work: the key exchange and the signature. The later steps need no
// turn, because they come no faster than the answers.
//
// # Invariants
//
//  1. At most GOMAXPROCS turns run, and a hello waits only while that many run.
//  2. The newest hello gets the next turn, because its client will wait longest. So a peer that dials
//     during a rush does not wait for the clients that came before it.
//  3. A hello leaves the queue when its connection ends or reaches its deadline.
//  4. A turn never waits for the client, and it waits for anything else for at most maxTurn.
//  5. A connection that begins with anything but a hello takes no turn.
package handshake
