// Package claim keeps two processes from serving locks at the same address. Caddy shares its ports
// (SO_REUSEPORT) and replaces Unix sockets, so that a reload has no gap. A second process can do the
// same, and then both would grant the same keys.
//
// A process therefore claims each address at which it serves locks. The system releases a claim
// when the process dies.
//
//   - On Linux, the claim on a TCP address is an abstract Unix socket. Every process in the network
//     namespace sees it, even across containers. An address conflicts with a wildcard on the same
//     port. Claims of other users are ignored, because users cannot share a port.
//   - On other systems, it is a locked file in the temporary directory. Only processes that use the
//     same directory see it, and conflicts between an address and a wildcard go undetected.
//   - The claim on a Unix socket is a locked file next to the socket.
package claim
