package bench

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

const (
	memoryConns = 8
	memorySlots = 500
	// memoryTimeout bounds a load with a fixed number of keys.
	memoryTimeout = 10 * time.Minute
)

// BenchmarkMemory measures how the server's memory grows, after a garbage collection.
func BenchmarkMemory(b *testing.B) {
	b.Run("held", benchmarkHeld)
	b.Run("keys", benchmarkKeys)
	b.Run("idle-connections", benchmarkIdleConnections)
}

// benchmarkHeld measures the bytes per held lock with 16-byte keys, and how many remain after the
// locks are released.
func benchmarkHeld(b *testing.B) {
	f := figures{}
	for b.Loop() {
		server := startWarm(b)
		empty := server.collect(b)
		g := openGenerator(b, server, memoryConns, memorySlots)
		holds := make([]*hold, len(g.conns))
		for i, conn := range g.conns {
			holds[i] = newHold(conn, perSlot(*heldKeys))
		}
		acquired := g.run(memoryTimeout, func(i int) load.Script { return holds[i] })
		full := server.collect(b)
		g.run(memoryTimeout, func(i int) load.Script { return releaseAll{holds[i]} })
		g.close()
		left := server.collect(b)

		locks := float64(acquired.units)
		f.add("B/lock", float64(full.rss-empty.rss)/locks)
		f.add("heap-B/lock", float64(full.heap-empty.heap)/locks)
		f.add("B/lock-after-release", float64(left.rss-empty.rss)/locks)
		f.add("heap-B/lock-after-release", float64(left.heap-empty.heap)/locks)
		f.add("locks", locks)
		f.add("acquires/s", acquired.rate())
	}
	f.report(b)
}

// benchmarkKeys measures the memory that remains after many distinct keys were acquired and
// released.
func benchmarkKeys(b *testing.B) {
	f := figures{}
	for b.Loop() {
		server := startWarm(b)
		before := server.collect(b)
		g := openGenerator(b, server, memoryConns, memorySlots)
		used := g.run(memoryTimeout, func(i int) load.Script { return newChurn(g.conns[i], perSlot(*manyKeys)) })
		g.close()
		after := server.collect(b)

		f.add("growth-B", float64(after.rss-before.rss))
		f.add("growth-heap-B", float64(after.heap-before.heap))
		f.add("keys", float64(used.units))
		f.add("pairs/s", used.rate())
	}
	f.report(b)
}

// benchmarkIdleConnections measures the bytes per connection that has sent one ping.
func benchmarkIdleConnections(b *testing.B) {
	const connections = 1000
	f := figures{}
	for b.Loop() {
		server := startWarm(b)
		before := server.collect(b)
		for _, conn := range dialLineConns(b, server.addr, connections) {
			check(b, conn.expect("P", "P"))
		}
		after := server.collect(b)
		f.add("B/connection", float64(after.rss-before.rss)/connections)
		f.add("heap-B/connection", float64(after.heap-before.heap)/connections)
	}
	f.report(b)
}

// startWarm starts a server and warms it up, so that pages touched by the first requests are not
// attributed to locks.
func startWarm(b *testing.B) *process {
	b.Helper()
	server := startServer(b)
	g := openGenerator(b, server, memoryConns, memorySlots)
	defer g.close()
	g.runPairs(100 * time.Millisecond)
	return server
}

// perSlot divides keys among the slots of all connections, rounding up.
func perSlot(keys int) int {
	const slots = memoryConns * memorySlots
	return (keys + slots - 1) / slots
}
