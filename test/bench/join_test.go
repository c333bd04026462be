package bench

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// BenchmarkJoin measures client latency while a standby catches up with a node that holds a million
// locks. join-ms runs from when the standby is reachable until it is in sync. start-to-sync-ms runs
// from the start of its process.
func BenchmarkJoin(b *testing.B) {
	addrs := freeAddresses(b, 2)
	active := startMember(b, addrs, 0, "async")
	locks := holdKeys(b, active)
	clients := open(b, active, 8, func(i int) load.ConnConfig {
		return load.ConnConfig{Number: memoryConns + i, Slots: 8, Lease: lease} // keys that are not held
	})
	f := figures{}
	for b.Loop() {
		for range *rounds {
			alone := clients.runPairs(*sliceLength)
			f.micros("alone-p99-µs", alone.latency.Quantile(0.99))
			f.addJoin(b, addrs, active, clients)
		}
	}
	f.add("locks", float64(locks))
	f.report(b)
}

// holdKeys acquires about -bench.held locks and returns the exact number.
func holdKeys(b *testing.B, server *process) int64 {
	b.Helper()
	g := openGenerator(b, server, memoryConns, memorySlots)
	defer g.close()
	return g.run(memoryTimeout, func(i int) load.Script { return newHold(g.conns[i], perSlot(*heldKeys)) }).units
}

// addJoin starts a standby, measures latency until it is in sync, and stops it.
func (f figures) addJoin(b *testing.B, addrs []string, active *process, clients *generator) {
	b.Helper()
	alive, synced := active.logged(b, peerAlive), active.logged(b, inSync)
	start := time.Now()
	standby := startMember(b, addrs, 1, "async")
	active.awaitLogged(b, peerAlive, alive+1)
	reachable := time.Now()

	var pairs load.Pairs
	wait := clients.start(startTimeout+drainTimeout, func(int) load.Script { return &pairs })
	active.awaitLogged(b, inSync, synced+1)
	f.add("join-ms", float64(time.Since(reachable).Milliseconds()))
	f.add("start-to-sync-ms", float64(time.Since(start).Milliseconds()))
	pairs.Stop()
	s := wait()
	f.micros("p50-µs", s.latency.Quantile(0.5))
	f.micros("p99-µs", s.latency.Quantile(0.99))
	f.micros("max-µs", s.latency.Max())
	standby.stop(b)
}
