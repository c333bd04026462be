// Package chaos injects faults into a cluster of real caddy processes while clients use it, and
// checks the clients' history against the guarantees.
//
//	go test -v -timeout 0 ./test/chaos -args -chaos.for 40m -chaos.clock   # seeds 1, 2, …
//	go test -v ./test/chaos -args -chaos.seed 17 -chaos.clock              # replay one round
//	go test -v ./test/chaos -args -chaos.for 5m -chaos.quorum              # only quorum rounds
//
// The nodes, the clients and a few misbehaving clients run in separate network namespaces and
// use mutual TLS. That needs Linux, the ip command (iproute2) and permission to create namespaces.
// The flag -chaos.loopback runs only the faults that need no namespaces.
//
// The clients are writers, readers and holders of semaphores, whose limits change. Some acquire
// several keys in one call, in any order.
//
// A run consists of rounds. A round's seed determines which faults occur, when and for how long,
// and whether they overlap. After the faults, the cluster must get back in sync and serve every
// client. Then the history is checked.
//
// Every third round runs "replication quorum", on three and five nodes in turn. The other rounds run
// "async" or "sync" on three nodes. A cluster lasts for the whole run, and changes its mode by reloads.
//
// TestChaosPowerCuts has rounds of its own, in which real file systems lose power. It needs root.
//
// # Checks
//
// A term is a period in which one node is active with one generation.
//
//   - Each key is a linearizable lock, as checked by porcupine: its holders tolerate each other, no
//     lease expires early, and its tokens increase. If the faults may lose locks, this must hold
//     within each term.
//   - Every token is unique, and greater than all tokens granted before its acquire began. While
//     two nodes may be active, the order must hold within each term.
//   - A resource that rejects stale tokens never loses an update, and never changes between two
//     accepted reads of a shared holder.
//   - Waiters of all kinds get their key in order of arrival, wherever the recorded traffic shows
//     that order.
//   - Clients do not renew a lock that has ended.
//   - No call fails, and neither calls of AcquireAll nor overlapping pools deadlock.
//   - No shared key or member of a pool stays held after its callers have closed, unless the faults
//     may lose a release.
//   - More callers rely on a key than their limits allow only after a crash or a partition. Such
//     overlaps are measured.
//   - After each round, every node has freed its clients' connections, slots, quota, waiters,
//     buffered requests, descriptors and goroutines.
//   - After the last round, the processes use about as many descriptors and goroutines, and as
//     much memory, as at the start.
//
// No fault relaxes these checks in a quorum round: limits and the order of tokens hold across all
// terms, and callers never overlap. A holder may lose its lock only after its lease has ended,
// because an outage kept it from renewing.
package chaos
