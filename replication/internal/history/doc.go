// Package history remembers what an operator asks about afterwards: long waits and who caused them,
// scheduled runs, expiries, forced releases, the most contended keys, and the node's load. It has no
// goroutine or timer, and nothing in it influences a decision.
//
//	             under the shard's mutex             under the history's mutex
//	effects ─┬─► watch: past holders ─► Record ────► archive ─► Records
//	         └─► summary of waits ─► Housekeep ─┬──► windows ─► Contended
//	                                            └──► series  ─► Series
//
// A wait or hold is brief if it is shorter than a twentieth of a long wait, and than 50 ms. Brief
// waits are only summed up.
//
// # Invariants
//
//  1. A brief hold without a wait never reaches this package.
//  2. Every part has a fixed limit, whatever the number of keys, clients and events.
//  3. Frequent records displace other frequent records, and leave rare ones their share.
//  4. A shard's mutex is taken before the history's. Readers hold the history's only to copy.
package history
