// Command compare puts the same load on the lock server, on others that are installed, and
// on a bare echo server, and prints how they do:
//
//	go run -C test/bench/compare .
//
// It is a module of its own, so that nobody who uses the lock server gets to know the clients
// of others. It needs Linux, and takes Redis and etcd from the PATH (Debian has them in
// redis-server and etcd-server). What is not installed is named and left out.
//
// # How it is fair
//
// Every server is a process of its own, reached over the loopback. Services take turns, slice
// by slice, and another one begins each time, because a machine's speed drifts. All share its
// cores with the load generator; what does not depend on that is the processor time of the
// server's processes for a pair, an acquire and its release.
//
// One load generator drives all of them, package load: the same connections, with as many
// requests in flight, whose answers are checked. An event loop runs its connections, as that of
// Redis's own benchmark does: with a goroutine for each, the load generator's threads would push
// a server off its core while another one is idle. A contended key that two clients hold at a
// time, or whose tokens do not grow, fails the measurement. Between it and the others stand
// translators:
//
//   - Redis gets the commands that its documentation has for locks, pipelined on raw
//     connections: SET NX PX, and a script by EVALSHA that deletes the key if the value is
//     still the client's. A contended key is a list with one token, taken with BLPOP and given
//     back with RPUSH; that is the fastest way, but knows no lease. Redis runs as it comes,
//     with one I/O thread, once without storing anything, as a lock server that is alone, and
//     once with appendonly and appendfsync everysec.
//   - etcd gets the mutexes of its own Go client, whose connections up to 64 sessions share. It
//     always stores what it answers, which costs it most of its time.
//   - The echo is what the sockets cost any server in Go. It cannot hand over a key, so its
//     clients want a key each.
//
// With two standbys, "told" means that the answer does not wait for them: asynchronous
// replication, which etcd does not have. "Known" means that it does: replication sync, WAIT 2
// after each write of a client to Redis, and etcd as it is. The processor time is that of all
// nodes then.
//
// When an active node is killed or hands off, eight callers use the client that programs use:
// this project's, go-redis with three sentinels, and etcd's. A handoff is SIGTERM to the
// active process, and SENTINEL FAILOVER. Sentinels take a silent node for dead after 2 seconds
// here, as caddylock does by default; their own default is 30.
//
// # How cost grows
//
// What grow/… measures is the processor time of the server for a pair while one thing grows
// and everything else stays as it is: the connections, the clients that want one key, the
// locks that others hold, the bytes of a key, and the cores that the server may use. A line
// that is flat, or rises with that of the echo, is no surprise to anybody. The slices are a
// quarter as long, because the processor time varies less than the rest.
//
// A node keeps many descriptors in reserve: with a limit of open files (ulimit -n) below
// 27,000 the tables end with fewer than ten thousand clients.
//
// # How long the slowest acquires take
//
// In tail, 64 connections acquire at even times, half as often as the slowest of the services
// can at most, each time another key, while a million others are held. An acquire counts from
// when it was due, also if the one before it was late: a server that stands still for a moment
// is late for all that were due in it. Since a pair of caddylock allocates hardly anything,
// garbage is seldom collected meanwhile; so it is measured once more while it is asked to do
// that once in every slice's time.
//
// # Flags
//
//	-run 8x64         only the measurements whose names match: 1x1, 8x1, 64x1, 1000x1, 8x64,
//	                  contended64, contended4x1000, tls/64x1, tls/8x64, async/1x1, async/8x64,
//	                  sync/1x1, sync/8x64, grow/connections, grow/waiters, grow/locks,
//	                  grow/bytes, grow/cores, tail, held, crash, handoff
//	-rounds 5         how often each is measured
//	-slice 1s         how long each time
//	-locks 1000000    how many are held at once
//	-clients 10000    up to how many connections, and clients that want one key, there are
//	-server-cores 0   the cores that the servers may use, as taskset takes them. Put taskset
//	                  before the command to give the load generator the others, and GOMAXPROCS=2
//	                  if the servers have one core: caddylock has no event loop otherwise
//	-moves 5          how often an active node is killed, and one hands off
//	-plot FILE        where the plot of the first seven goes, comparison.svg by default
//	-curves FILE      where the plot of grow/… and tail goes, growth.svg by default
package main
