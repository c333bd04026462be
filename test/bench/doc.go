// Command bench prints the tables of docs/reference/benchmark-tables.md:
//
//	go run -C test/bench .
//	go run -C test/bench . -run servers -only fsync -loads 8x64 -against HEAD
//
// It needs Linux. It builds the etcd of its go.mod, and looks for redis-server and haproxy in PATH. It skips
// a peer or a language that is missing, and says so. It is a separate module, so that users of caddylock
// do not depend on the peers. benchmarks.md beside that page has the method, and -help lists the flags.
//
// With -against COMMIT, that commit's server takes turns in place of the peers, with its own Python,
// TypeScript and Java clients. A second process of today's server takes turns too, as a control. For a
// commit without pools, add -skip blocks,queues. The run fails if the whole spread of a rate, a CPU time or
// a failover is more than a tenth worse. The section fleet also builds that commit's Go client, and prints
// its rows beside today's. In a rush, that client also meets today's server.
//
// # Vocabulary
//
//   - setup: a product in one configuration. A service is a running setup, with a process for each
//     node.
//   - generator: puts a workload on a service. The ordinary one has a goroutine and blocking calls for
//     each connection. It sends as fast as the service answers.
//   - crowd: clients whose callers arrive at a given rate, however fast the service answers.
//   - turn: one short measurement of one service, which gives a sample.
//   - entrant: one side of a comparison. Entrants alternate in a random order, and a figure is the median of their turns.
//   - ratio: the median of two entrants' quotients in each round. Its spread is a confidence interval.
//   - section: a group of services that run at the same time, and that -run selects by its name.
//
// # Other sections
//
// Four sections check the product without giving figures to the manual. They run only if -run names
// them, or is "all":
//
//	cold        Java's first TLS lock with a tenth of a core, which needs root for a cgroup
//	cores       a model of the rates with more event loops than this machine can run
//	neighbours  a client's latency while others misbehave
//	soak        memory and descriptors during a long run
//
// The model of cores leaves out sockets. In it, the token counter limits a single node, and the standby
// limits a cluster.
package main
