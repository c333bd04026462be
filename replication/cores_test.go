package replication_test

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/testnode"
)

// This file measures the inputs of the model in coresmodel_test.go. All times are nanoseconds.

const (
	// keysInUse are divided among the loops.
	keysInUse = 32768
	// rounds is how many results each median has.
	rounds = 7
)

var loopCounts = []int{1, 2, 4, 8, 16}

// BenchmarkCores prints what a pair costs with 1 to 16 loops, how much of that is serial, and the
// rates that follow for 16 and 64 cores. It takes about ten seconds, and needs two idle cores:
//
//	go test ./replication -run '^$' -bench Cores -benchtime 1x
func BenchmarkCores(b *testing.B) {
	if runtime.GOMAXPROCS(0) < 2 {
		b.Skip("it needs two cores")
	}
	single, active := startJournaledNode(b, false), startJournaledNode(b, true)
	c := costs{
		single: measureLoops(b, single), active: measureLoops(b, active),
		line: measureLine(), log: measureLog(), standby: measureStandby(b),
	}
	var small, large float64
	c.shard, small = measureWrites(b, single, 512)
	_, large = measureWrites(b, single, 4096)
	c.writePerPair = (large - small) / ((4096 - 512) / 2)
	c.write = max(0, small-c.writePerPair*512/2)
	c.print()
	b.ReportMetric(0, "ns/op")
}

// startJournaledNode starts a node with the defaults. With records it also keeps a replication log.
func startJournaledNode(b *testing.B, records bool) *replication.Node {
	n := testnode.Start(b, func(s *replication.Settings) {
		s.Journal = replication.JournalIn(b.TempDir())
		s.Options.FailureTimeout = time.Hour // On a busy machine, the node would suspect a pause.
	})
	n.Parts().Sender.StartLog(n.Status().Generation, 1, oplog.Position{}, records)
	return n
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// measureLoops returns the time of a core for each pair, by the number of loops. It includes waiting.
func measureLoops(b *testing.B, n *replication.Node) map[int]float64 {
	results := make(map[int][]float64)
	for range rounds {
		for _, loops := range loopCounts {
			var running sync.WaitGroup
			var pairs atomic.Int64
			var stop atomic.Bool
			all := make([]func() bool, loops)
			for i := range all {
				all[i] = newLoop(b, n, i*keysInUse/loops, keysInUse/loops)
			}
			began := time.Now()
			for _, step := range all {
				running.Go(func() {
					done := int64(0)
					for ; !stop.Load() && step(); done += batch {
					}
					pairs.Add(done)
				})
			}
			time.Sleep(100 * time.Millisecond)
			stop.Store(true)
			running.Wait()
			cores := min(loops, runtime.GOMAXPROCS(0))
			results[loops] = append(results[loops], float64(time.Since(began))*float64(cores)/float64(pairs.Load()))
		}
	}
	medians := make(map[int]float64)
	for loops, values := range results {
		medians[loops] = median(values)
	}
	return medians
}

// newLoop returns a function that acquires and releases the next 64 keys on a connection of its own.
func newLoop(b *testing.B, n *replication.Node, firstKey, keys int) (step func() bool) {
	sock := new(nodetest.ScriptedConn)
	c, err := n.Open(sock)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	acquires := make([][]byte, keys/batch)
	for i := range keys {
		acquires[i/batch] = fmt.Appendf(acquires[i/batch], "A 30 0 bench/key-%06d\n", firstKey+i)
	}
	exchange := func(lines []byte) bool {
		sock.Input, sock.Output = lines, sock.Output[:0]
		if !c.Step() || bytes.Count(sock.Output, []byte("\n")) != batch || sock.Output[0] != lines[0] {
			b.Errorf("got the replies %q", sock.Output)
			return false
		}
		return true
	}
	var releases []byte
	next := 0
	return func() bool {
		if next = (next + 1) % len(acquires); !exchange(acquires[next]) {
			return false
		}
		releases = append(releases[:0], sock.Output...)
		for line := range bytes.Lines(releases) {
			line[0] = 'R'
		}
		return exchange(releases)
	}
}

// takeTurns calls f on two cores in turn, so that each call finds its memory in the other core's cache.
// It returns the time of a turn.
func takeTurns(turns int, f func(turn int)) float64 {
	var shared struct {
		_    env.CacheLine
		turn atomic.Int64
		_    env.CacheLine
	}
	var running sync.WaitGroup
	began := time.Now()
	for first := range 2 {
		running.Go(func() {
			for turn := first; turn < turns; turn += 2 {
				for shared.turn.Load() != int64(turn) {
				}
				f(turn)
				shared.turn.Add(1)
			}
		})
	}
	running.Wait()
	return float64(time.Since(began)) / float64(turns)
}

func medianOf(measure func() float64) float64 {
	values := make([]float64, rounds)
	for i := range values {
		values[i] = measure()
	}
	return median(values)
}

// measureLine returns how long a cache line takes from one core to another.
func measureLine() float64 {
	return medianOf(func() float64 { return takeTurns(200_000, func(int) {}) })
}

// pairEntries returns the entries of a grant and of its release.
func pairEntries(i int) [2][]byte {
	e := oplog.Entry{
		Kind: oplog.Granted, Key: fmt.Appendf(nil, "bench/key-%06d", i), Token: uint64(i + 1),
		Owner: &lockcore.Owner{Addr: "127.0.0.1:54321"}, Lease: time.Minute, Remaining: time.Minute,
	}
	granted := oplog.AppendEntry(nil, &e)
	e.Kind = oplog.Released
	return [2][]byte{granted, oplog.AppendEntry(nil, &e)}
}

// measureLog returns how long a pair holds the mutex of the replication log.
func measureLog() float64 {
	log, entries := new(oplog.Log), pairEntries(0)
	return medianOf(func() float64 {
		return 2 * (takeTurns(200_000, func(turn int) { log.AppendRaw(entries[turn%2]) }) - takeTurns(200_000, func(int) {}))
	})
}

// measureStandby returns how long a standby takes to decode and apply a pair.
func measureStandby(b *testing.B) float64 {
	var entries, releases []byte
	for i := range keysInUse {
		pair := pairEntries(i)
		if entries, releases = append(entries, pair[0]...), append(releases, pair[1]...); i%batch == batch-1 {
			entries, releases = append(entries, releases...), nil
		}
	}
	copied := store.Replayer{Shards: replication.NewNode().Parts().Shards}
	return medianOf(func() float64 {
		began := time.Now()
		if err := copied.Apply(1, entries); err != nil {
			b.Fatal(err)
		}
		return float64(time.Since(began)) / keysInUse
	})
}

// measureWrites decides requests on one core, and writes them to the journal on another. It returns
// how long a pair holds its shard's mutex, and how long a write holds the journal's.
func measureWrites(b *testing.B, n *replication.Node, requests int) (perPair, perWrite float64) {
	parts, owner := n.Parts(), &lockcore.Owner{Addr: "127.0.0.1:54321"}
	keys := make([][]byte, requests/2)
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "bench/key-%06d", i)
	}
	tokens := make([]uint64, len(keys))
	decide := func() {
		now := parts.Env.Now()
		for i, key := range keys {
			s := parts.Shards.Of(key)
			at, _ := s.Lock(now)
			effects := s.Table.Acquire(at, &lockcore.Acquire{Owner: owner, Key: key, Lease: time.Minute})
			tokens[i] = effects[len(effects)-1].Token
			s.Commit(effects, shards.Cause{})
		}
		for i, key := range keys {
			s := parts.Shards.Of(key)
			at, _ := s.Lock(now)
			s.Commit(s.Table.Release(at, &lockcore.Release{Key: key, Token: tokens[i]}), shards.Cause{})
		}
	}
	// Three steps on two cores make each step change its core.
	steps := [3]func(){decide, func() { parts.Store.Journal.Commit() }, func() {}}
	var times [len(steps)][]float64
	takeTurns(600, func(turn int) {
		began := time.Now()
		steps[turn%3]()
		times[turn%3] = append(times[turn%3], float64(time.Since(began)))
	})
	if held := parts.Shards.Items(); held != 0 || slices.Contains(tokens, 0) {
		b.Fatalf("a request failed, and %d keys are held", held)
	}
	return median(times[0]) / float64(len(keys)), median(times[1])
}
