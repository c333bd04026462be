// Package relay carries the connections of a node's front ends to the active node.
//
//	standby                                           active node
//	front end ─ stream ─┐                          ┌─ stream ─► session
//	front end ─ stream ─┴─ Dialer ══ relay ══ Server ─ stream ─► session
//
// A relay is one connection to a peer's lock port, authenticated like a link. Each of its streams
// stands for one client connection, and names that client's address and certificate. Connecting as
// an ordinary client instead would lend the node's own certificate and address to every caller, and
// would cost a port and a TLS handshake for each.
//
// A question to any peer, from an operator or for the history's copy, also travels on a relay. See [Dialer.Ask].
//
// # Frames
//
// A frame has 1 byte for its kind, 8 for its stream and 4 for the length of its payload, in big
// endian. Only the dialler opens streams. Frames of an unknown kind or stream are ignored.
//
//	open   begins a stream; the payload is a header in JSON
//	data   bytes of the lock protocol
//	end    no more data follows in this direction
//	ping   shows that the sender is alive, if it has nothing else to send
//
// # Invariants
//
//  1. Writing to a stream and closing it never block.
//  2. Each write is one frame, so a broken connection cuts no request short.
//  3. A stream whose reader stalls delays the others for at most stallTimeout, and then ends.
//  4. A running node relays clients only to the last node that it knew as active.
//
// # When the active node changes
//
// The streams end as soon as the standby learns of another active node, and the handlers resend like any
// client. They send no pings, because the relay detects a dead node within 15 seconds. A stopped node asks
// its peers which one is active, so requests that are still running keep their locks. An active node that
// does not support relays declines the handshake without harm to the link.
package relay
