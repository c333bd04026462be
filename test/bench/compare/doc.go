// Command compare puts the same load on caddylock, Redis, etcd and a bare echo server, and prints
// the results:
//
//	go run -C test/bench/compare .
//
// It needs Linux, and looks for Redis and etcd in PATH (Debian's packages are redis-server and
// etcd-server). It skips a product that is missing, and says so. It is a separate module so that
// users of caddylock do not depend on the other products' clients. -help lists the flags.
//
// # Measurements
//
// The flag -run selects measurements by these names. A pair is an acquire and its release.
//
//	library/64, library/1         goroutines that call each product's Go library
//	1x1, 8x1, 64x1, 1000x1, 8x64  connections × requests in flight, on free keys
//	contended64, contended4x1000  clients that compete for keys
//	tls/64x1, tls/8x64            with TLS 1.3
//	async/1x1, async/8x64         with two asynchronous standbys
//	sync/1x1, sync/8x64           with two synchronous standbys
//	journal/1x1, journal/64x1, journal/8x64
//	                              the settings of the journal, and of Redis's append-only file
//	quorum/1x1, quorum/64x1, quorum/8x64
//	                              replication quorum on the disk and on a tmpfs, sync, and etcd
//	grow/connections, grow/waiters, grow/locks, grow/bytes, grow/cores
//	                              the cost of a pair as one parameter grows
//	tail                          latency percentiles at a fixed rate
//	held                          memory per held lock
//	crash, handoff                the outage when the active node changes
//
// # Method
//
// Every server is a separate process, reached over loopback. A machine's speed drifts, so the
// services take turns in short slices, and a different one starts each round. The servers share the
// cores with the load generator. The server's CPU time per pair does not depend on that.
//
// To separate them, give the servers some cores with -server-cores, and run the command under
// taskset on the others. If the servers have one core, also set GOMAXPROCS=2, because caddylock has
// no event loop otherwise.
//
// # Libraries
//
// In library/, goroutines of this process share one client, and each locks its own key in a loop.
// go.mod pins the versions of the libraries.
//
//   - caddylock's client has its default options, including automatic renewal.
//   - bsm/redislock runs on go-redis with a connection for every caller, and again with go-redis's
//     experimental AutoPipeline. Redis has no persistence, while caddylock has its default journal.
//   - etcd's concurrency.Mutex uses one session. etcd always writes to disk before it replies, which
//     accounts for most of its time.
//
// # Protocols
//
// The other throughput measurements use one load generator, package load, for all products. It
// checks every reply, and fails if a contended key has two holders or its tokens do not increase.
// Like redis-benchmark it runs in an event loop. With a goroutine per connection, its threads would
// push a server off its core while another core is idle. Adapters translate its requests:
//
//   - Redis gets the lock commands from its documentation, pipelined on raw connections: SET NX PX,
//     and an EVALSHA that deletes the key if the value is still the client's. A contended key is a
//     list with one token, taken with BLPOP and returned with RPUSH. That is the fastest way, but it
//     has no lease. Redis runs with its default of one I/O thread, once without persistence and
//     once with appendonly and appendfsync everysec.
//   - etcd gets the mutexes of its Go client. The sessions share up to 64 connections.
//   - The echo server shows what sockets cost a Go server. It has no locks, so in the contended
//     scenarios each client uses its own key.
//
// In async/, replies do not wait for the standbys. etcd has no such mode. In sync/, caddylock has
// "replication sync", Redis gets WAIT 2 after each batch, and etcd is unchanged. The CPU time is the
// sum over all nodes.
//
// # Failover
//
// In crash and handoff, eight callers use caddylock's client, go-redis with three sentinels, or
// etcd's client. A handoff is SIGTERM to the active process, or SENTINEL FAILOVER. The sentinels
// declare a silent node dead after 2 seconds, which is caddylock's default. Their own default is 30.
//
// # Growth
//
// In grow/, the cost should stay flat or rise with the echo server's. The slices are a quarter as
// long, because CPU time varies less than throughput. A node reserves many descriptors, so with
// ulimit -n below 27,000 the tables end before ten thousand clients.
//
// # Tail latency
//
// In tail, 64 connections acquire new keys at a fixed rate while a million other locks are held. The
// rate is half the peak rate of the slowest service. Latency runs from when an acquire was due, so a
// stall counts against every acquire that it delays. caddylock allocates so little that it rarely
// collects garbage, so a second row forces a collection once per -slice.
package main
