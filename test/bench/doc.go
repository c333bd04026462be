// Package bench measures the lock server end to end. Caddy with the plugin runs in one process and
// a load generator in another, connected over loopback. The package needs Linux. The results are
// in docs/reference/benchmarks.md and results.md, and each benchmark's comment explains its
// metrics. optimizations.md records which designs paid off.
//
//	go test -run '^$' -bench EndToEnd ./test/bench     # throughput, CPU time and latency
//	go test -run '^$' -bench Goroutines ./test/bench   # the cost of the Go client
//	go test -run '^$' -bench Memory ./test/bench       # memory per lock and connection
//	go test -run '^$' -bench Parked ./test/bench       # the cost of idle waiters
//	go test -run '^$' -bench Neighbour ./test/bench    # the effect of misbehaving clients
//	go test -run '^$' -bench Cluster ./test/bench      # the cost of replication
//	go test -run '^$' -bench Join ./test/bench         # a standby that catches up
//	go test -run '^$' -bench HTTP ./test/bench         # the directive lock, and lock_api
//	go test -run '^$' -bench 'Failover|Handoff|Vanished' -benchtime 1x ./test/bench
//	go test -run '^$' -bench Soak -benchtime 1x -timeout 0 ./test/bench -bench.soak=20m
//
// # Method
//
// A pair is an acquire and a release of a free key. A handover is a release and the grant to the
// next waiter. A slice is a short period of load on one server.
//
// The speed of a shared machine drifts by a third within an hour. So slices on the lock server
// alternate with slices on a baseline, usually an echo server that receives the same lines. Every
// figure is the median of its slices, and cpu-ratio is the median ratio of adjacent slices. All
// processes share the cores, so pairs/s includes the cost of the load generator. The server's CPU
// time (…-µs/pair) does not, and drifts least.
//
// The load generator verifies every reply. A benchmark fails if a reply does not match its
// request, a token does not increase, or a contended key has two holders.
//
//	go test                                 the same test binary, as child processes
//	┌────────────────┐  requests, replies   ┌─────────────────────────┐
//	│ load generator │◄────────────────────►│ role server: caddy run  │
//	│ (package load) │◄────────────────────►│ role echo: read, write  │
//	└───────┬────────┘                      └────────────┬────────────┘
//	        └─── control pipe: collect garbage ──────────┘
//
// # Flags
//
// The flags go after the package, with an equals sign. -benchtime repeats all rounds.
//
//	-bench.slice=500ms    length of a slice
//	-bench.rounds=5       slices for each side of a comparison
//	-bench.keys=10000000  distinct keys in BenchmarkMemory/keys
//	-bench.held=1000000   held keys in BenchmarkMemory/held and BenchmarkJoin
//	-bench.moves=20       failovers or handoffs per benchmark
//	-bench.soak=10s       duration of BenchmarkSoak
//	-bench.window=10s     how long BenchmarkParked and BenchmarkHTTPWaiting measure CPU time
//	-bench.waiting=10000  requests that wait in BenchmarkHTTPWaiting
//
// This smoke test takes twenty seconds, and its figures mean little:
//
//	go test -run '^$' -bench . ./test/bench -bench.slice=50ms -bench.rounds=1 -bench.held=10000 \
//		-bench.keys=100000 -bench.window=1s -bench.soak=2s -bench.moves=1 -bench.waiting=500
//
// With CADDYLOCK_BENCH_CPUPROFILE=FILE in the environment, each lock server writes a CPU profile of
// its whole life to FILE.PID.
package bench
