// Package bench measures the lock server end to end: the real Caddy with the
// plugin in one process, a load generator in another, lines over loopback
// between them. It holds benchmarks only, and needs Linux.
//
//	go test -run '^$' -bench EndToEnd ./test/bench
//	go test -run '^$' -bench Goroutines ./test/bench
//	go test -run '^$' -bench Memory ./test/bench
//	go test -run '^$' -bench Parked ./test/bench
//	go test -run '^$' -bench Neighbour ./test/bench
//	go test -run '^$' -bench 'Failover|Handoff|Vanished' -benchtime 1x ./test/bench
//	go test -run '^$' -bench Cluster ./test/bench
//	go test -run '^$' -bench Join ./test/bench
//	go test -run '^$' -bench Soak -benchtime 1x -timeout 0 ./test/bench -bench.soak=20m
//
// # What is compared with what
//
// A shared machine drifts by a third within an hour, so no figure stands alone.
// The same load generator sends the same lines to a bare Go echo server, in
// slices that alternate with those to the lock server; the echo is what the
// sockets alone cost. Every figure is the median of its slices, and cpu-ratio is
// the median of the ratios of neighbouring slices. The processes share the
// machine's cores, so pairs/s includes what the load generator takes; the
// processor time of the server's process (…-µs/pair) does not, and drifts least.
//
// A pair is an acquire and a release of a free key. A case is named by its
// connections and the requests in flight on each, 8x64; every request in flight
// has a key of its own. In contended64, 64 clients share one key; its unit is the
// handover, and the echo beside it runs 64x1. A handover's lines wait for each
// other, as those of one connection do, and a server that sleeps in between pays
// for waking up; so contended64 gives its ratio to the echo at 1x1, too. Latencies
// are those of single requests, but for contended64: from sending a release to
// reading the next grant.
//
// BenchmarkGoroutines is about clients: a thousand goroutines, each with a key of
// its own, make pairs by one that they share, and the clients take turns. A case is
// named by its goroutines and the connections under them. client-µs/pair is the
// processor time of this process, its collector and the goroutines' own loop
// included, and cpu-ratio that time over what the raw client takes: a client that
// does nothing but gather lines, send them, and hand out the answers by their tags.
//
// BenchmarkFailover, BenchmarkHandoff and BenchmarkVanished are about three nodes, each
// a process, and a busy client of them, whose eight goroutines acquire and release free
// keys by the Go client. gap-…-ms is the longest time that one of the eight was without a
// grant while the active node is killed, hands off, or is cut off from everybody
// without a word; median and maximum are over -bench.moves such moves. For the last one
// each node has a network namespace of its own. quiet-…-ms is the same for the fifth of
// a second before each move, in which nothing happens: what the machine itself adds.
//
// BenchmarkSoak is about what years do to a server: ten thousand waiters are parked, and
// every second a hundred thousand keys that were never used before are acquired and
// released over new connections, while others hang up with a lock or in a queue. The
// server's garbage is collected forty times, and what is left then counted; …/hour is the
// slope of the line that fits best, and flat is what it should be.
//
// The load generator believes nothing. Each reply must be the one that its
// request asked for, each token greater than the one before it, and a contended
// key held by one client at a time; anything else fails the benchmark.
//
// # Flags
//
// They go after the package, with an equals sign. -benchtime repeats all rounds.
//
//	-bench.slice=500ms    length of a slice
//	-bench.rounds=5       alternations of what is compared in a benchmark
//	-bench.keys=10000000  different keys in BenchmarkMemory/keys
//	-bench.held=1000000   held keys in BenchmarkMemory/held and BenchmarkJoin
//	-bench.moves=20       how often the active node changes in a benchmark of a cluster
//	-bench.soak=10s       how long BenchmarkSoak goes on
//	-bench.window=10s     how long the processor time of BenchmarkParked is taken
//
// Whether everything still works takes twenty seconds; the figures say little then:
//
//	go test -run '^$' -bench . ./test/bench -bench.slice=50ms -bench.rounds=1 -bench.held=10000 -bench.keys=100000 -bench.window=1s -bench.soak=2s -bench.moves=1
//
// With CADDYLOCK_BENCH_CPUPROFILE=file in the environment the lock server writes
// a profile of itself, from its start to its end, to file.pid: one for each
// server that the benchmarks start.
//
// # How it works
//
//	load generator (go test)                  the same test binary, started again
//	┌───────────────────────┐   lines         ┌──────────────────────────────┐
//	│ load.Lane: connection,│◄───────────────►│ role server: caddy run, lock │
//	│ slots, an event loop  │   lines         ├──────────────────────────────┤
//	│ load.Plan: what's next│◄───────────────►│ role echo: read, write       │
//	└───────────────────────┘                 └──────────────────────────────┘
//	  process ── "usage", "gc" ── stdin; "ok cpu rss heap" ── stdout ──┘
package bench
