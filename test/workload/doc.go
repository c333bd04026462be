// Package workload holds the lock callers that the process tests and the benchmarks share.
//
// A pair is one acquire and the release that follows it. A [PairFunc] makes a pair through some
// client library. [Counter] and [Tokens] check the two guarantees that hold under every fault: a
// fenced resource loses no update, and no token is issued twice.
package workload
