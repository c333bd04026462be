// Package replicas runs the replicas of one spread as real processes, in any languages, and records which of
// them works on which key. Each process is a driver of the conformance suite. Tests and benchmarks use it,
// on Unix.
package replicas
