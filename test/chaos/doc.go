// Package chaos lets everything go wrong at a cluster of real caddy processes, while
// clients use it, and holds what these were told against the rules.
//
//	go test -v -timeout 0 ./test/chaos -args -chaos.for 40m -chaos.clock   # seeds 1, 2, …
//	go test -v ./test/chaos -args -chaos.seed 17 -chaos.clock              # one again
//
// Three nodes, the clients and some strangers have hosts of their own, in network
// namespaces, and speak TLS with certificates on both sides. A run is made of rounds. The
// seed of a round decides which faults happen, when, and for how long: one after the
// other, as a careful operator does things, or all at once. Then the faults end, the
// cluster has to become whole, every client has to be served, and the history is checked.
//
// It takes Linux, the command ip (iproute2), and the right to make namespaces. Without
// them -chaos.loopback runs what is possible.
//
// # What is checked
//
//   - For every key there is an order of all calls in which it has one holder at a time,
//     leases end when they may, and tokens grow (porcupine finds it). Where faults may
//     cost locks, this holds for each reign.
//   - A token is issued once, and is greater than all that were there before it was asked
//     for: over all reigns, but for the time in which two nodes may be active.
//   - What a key protects loses no update, whatever happens, since it refuses smaller
//     tokens.
//   - Who waits is granted the key in order, as far as the lines on the connections prove
//     an order.
//   - A lock is not renewed after its end.
//   - No call fails. When the cluster is whole again, every client is served.
//   - Two programs that believe to hold one key at once are counted where a crash or a
//     partition allows it, and wrong elsewhere.
//   - After each round every node has given back the connections, slots, quota, waiters,
//     parked requests, descriptors and goroutines of its clients.
//   - In the end the processes need no more descriptors, goroutines and memory than at
//     first.
package chaos
