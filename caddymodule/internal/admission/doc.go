// Package admission limits the connections of a process, so that they never exhaust its file
// descriptors. If they did, a listener's accept loop would end and no new client would be served.
//
// Each connection has a [Slot] in a [Gate]. The node moves the slot between three states:
//
//   - pending: the connection has not reached the node, or the node does not know yet whether
//     the access rules give its client any right.
//   - unauthorized: the access rules give its client no right.
//   - authorized: its client has a right, or is a peer.
//
// # Invariants
//
//  1. A connection is admitted only while fewer slots than its limit are in use.
//  2. At most half of the limit is pending or unauthorized. Beyond that, a new connection evicts
//     an old one. A real client is authorized within milliseconds, so silent clients cannot lock
//     it out by connecting first.
//  3. Unauthorized connections are evicted before pending ones. In each group, the gate evicts the
//     oldest connection from the network that has the most.
//  4. An authorized connection is never evicted.
package admission
