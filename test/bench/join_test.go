package bench

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/caddymodule/load"
)

// BenchmarkJoin measures what clients feel of a standby that joins a node with a
// million locks, from the moment when the two hear each other until the standby has
// everything. join-ms is how long that takes, start-to-sync-ms counts from the start
// of its process.
func BenchmarkJoin(b *testing.B) {
	addrs := freeAddresses(b, 2)
	active := startMember(b, addrs, 0, "async")
	locks := holdKeys(b, active)
	clients := open(b, active, 8, func(i int) load.LaneConfig {
		return load.LaneConfig{Number: memoryLanes + i, Slots: 8, Lease: lease} // keys that are not held
	})
	f := figures{}
	for b.Loop() {
		for range *rounds {
			alone, err := clients.runPairs(*sliceLength)
			if err != nil {
				b.Fatal(err)
			}
			f.micros("alone-p99-µs", alone.latency.Quantile(0.99))
			f.addJoin(b, addrs, active, clients)
		}
	}
	f.add("locks", float64(locks))
	f.report(b)
}

// holdKeys has the server hold as many locks as the flag says, and returns how many.
func holdKeys(b *testing.B, server *process) int64 {
	b.Helper()
	l := openLanes(b, server, memoryLanes, memorySlots)
	defer l.close()
	return runMemory(b, l, func(lane int) load.Plan { return newHold(l.all[lane], perSlot(*heldKeys)) }).units
}

// addJoin starts a standby, takes the latencies while it gets its copy, and ends it.
func (f figures) addJoin(b *testing.B, addrs []string, active *process, clients *lanes) {
	b.Helper()
	alive, synced := active.logged(b, peerAlive), active.logged(b, inSync)
	start := time.Now()
	standby := startMember(b, addrs, 1, "async")
	active.awaitLogged(b, peerAlive, alive+1)
	heard := time.Now()

	var pairs load.Pairs
	taken := make(chan *sample, 1)
	go func() {
		s, err := clients.run(startTimeout+drainTimeout, func(int) load.Plan { return &pairs })
		if err != nil {
			b.Error(err)
		}
		taken <- s
	}()
	active.awaitLogged(b, inSync, synced+1)
	f.add("join-ms", float64(time.Since(heard).Milliseconds()))
	f.add("start-to-sync-ms", float64(time.Since(start).Milliseconds()))
	pairs.Stop()
	s := <-taken
	if s == nil {
		b.FailNow()
	}
	f.micros("p50-µs", s.latency.Quantile(0.5))
	f.micros("p99-µs", s.latency.Quantile(0.99))
	f.micros("max-µs", s.latency.Max())
	standby.stop(b)
}
