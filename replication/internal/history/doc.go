// Package history remembers what an operator asks about afterwards: long waits and who caused them,
// scheduled runs, expiries, forced releases, the most contended keys, and the node's load. Nothing in
// it influences a decision.
//
//	             under the shard's mutex             under the history's mutex
//	effects ─┬─► watch ─► account ─► Record ───────► archive ─► Records
//	         └─► summary of waits ─► Housekeep ─┬──► windows ─► Contended
//	                                            └──► series  ─► Series
//
// A wait or hold is brief if it is shorter than a twentieth of a long wait, and than 50 ms. Brief
// waits are only summed up.
//
// A watch follows a key that has waiters: who has held it, how full it was, and who was first in its queue.
// When a long wait ends, an account divides its time among those. A lack of evidence leaves time unknown.
// Package past adds the outages and the records of other nodes, and states the rule that both keep.
//
// A node records only its own decisions, because a standby's log lacks refused acquires and does not tell a
// release from an expiry. Each record names its process, and has a sequence number within it. The copier
// fetches what it lacks of any process from the peers, into the same archive. Package api still asks all nodes, for
// the freshest records. It takes copies only for the addresses that do not answer.
//
// The saver appends a batch of news to a file every two seconds. It replaces the file at each start, whenever
// it has grown by half, and when max_history is lowered. An erasure removes the file first.
//
// # Invariants
//
//  1. A brief hold without a wait, a note, a monitor or a manual release never reaches this package.
//  2. Every part has a fixed limit, whatever the number of keys, clients and events.
//  3. Frequent records displace other frequent records, and leave rare ones their share. Each identity has
//     its own shares, and so do its failed jobs.
//  4. A shard's mutex is taken before the history's. Readers hold the history's only to copy.
//  5. Only the saver's goroutine touches the disk, and it holds no mutex meanwhile.
//  6. After a restart, the node's own periods cover only time whose records were saved.
//  7. The periods of a copy cover only time whose records have arrived, or are reported as dropped.
//  8. A node fetches no record twice, so what it has dropped or erased does not return.
package history
