package lockcore

import (
	"hash/maphash"
	"runtime"
	"testing"
	"time"
)

// million is the number of locks for which the performance targets are stated.
const million = 1_000_000

func BenchmarkAcquireAndReleaseOfAKnownKey(b *testing.B) {
	table := plainTable()
	l := dial("ann", "ann")
	acquire, release := l.acquire("key/000000000000", 1, time.Hour, 0), l.release("key/000000000000", 0)
	b.ReportAllocs()
	for b.Loop() {
		release.Token = table.Acquire(0, acquire)[0].Token
		table.Release(0, release)
	}
}

func BenchmarkAcquireAndReleaseOfANewKey(b *testing.B) {
	table := plainTable()
	l := dial("ann", "ann")
	acquire, release := l.acquire("", 1, time.Hour, 0), l.release("", 0)
	key := numbered(0)
	acquire.Key, release.Key = key, key
	b.ReportAllocs()
	for b.Loop() {
		increment(key)
		release.Token = table.Acquire(0, acquire)[0].Token
		table.Release(0, release)
	}
}

// increment turns a numbered key into the next one.
func increment(key []byte) {
	for at := len(key) - 1; ; at-- {
		if key[at] < '9' {
			key[at]++
			return
		}
		key[at] = '0'
	}
}

// BenchmarkHandover releases a key with 64 waiters. The previous holder queues again.
func BenchmarkHandover(b *testing.B) {
	table := plainTable()
	const waiters = 64
	requests := make([]*Acquire, waiters+1)
	for i := range requests {
		requests[i] = dial(string(rune('A'+i)), "").acquire("k", 1, time.Hour, Forever)
		table.Acquire(0, requests[i])
	}
	release := &Release{Conn: requests[0].Conn, Token: 1, Key: []byte("k")}
	turn := 0
	b.ReportAllocs()
	for b.Loop() {
		effects := table.Release(0, release)
		release.Token = effects[1].Token
		table.Acquire(0, requests[turn])
		turn = (turn + 1) % len(requests)
	}
}

func BenchmarkQuery(b *testing.B) {
	table := filled(1, million, time.Hour)[0]
	query := &Query{Conn: dial("ann", "ann"), Key: numbered(million / 2)}
	b.ReportAllocs()
	b.ResetTimer()
	for b.Loop() {
		table.Query(0, query)
	}
}

func BenchmarkKeep(b *testing.B) {
	table := filled(1, million, time.Hour)[0]
	query := &Query{Key: numbered(million / 2)}
	keep := &Keep{Conn: dial("ann", "ann"), Key: query.Key, Token: table.Query(0, query)[0].Token, Lease: time.Hour}
	now := Instant(0)
	b.ReportAllocs()
	b.ResetTimer()
	for b.Loop() {
		now++
		table.Keep(now, keep)
	}
}

// BenchmarkExpiry expires a million leases in small steps, as a timer would.
func BenchmarkExpiry(b *testing.B) {
	const steps = 1000
	var spent time.Duration
	for b.Loop() {
		b.StopTimer()
		table := filled(1, million, million)[0]
		b.StartTimer()
		start := time.Now()
		for i := range steps {
			table.Tick(Instant(million + (i+1)*million/steps))
		}
		spent += time.Since(start)
		if table.leases.first() != nil {
			b.Fatal("not all leases ran out")
		}
	}
	b.ReportMetric(float64(spent.Nanoseconds())/float64(b.N)/million, "ns/lease")
}

// BenchmarkExpiryAtOnce expires a million leases in one call.
func BenchmarkExpiryAtOnce(b *testing.B) {
	var spent time.Duration
	for b.Loop() {
		b.StopTimer()
		table := filled(1, million, million)[0]
		b.StartTimer()
		start := time.Now()
		table.Tick(2 * million)
		spent += time.Since(start)
	}
	b.ReportMetric(float64(spent.Nanoseconds())/float64(b.N)/million, "ns/lease")
}

// filled returns tables with held keys, sharded as in a server. Key i was granted at instant i.
func filled(tables, keys int, lease time.Duration) []*Table {
	quota := &fakeQuota{max: keys}
	tokens := &counter{}
	shards := make([]*Table, tables)
	for i := range shards {
		shards[i] = NewTable(tokens, quota, highLimits)
	}
	seed := maphash.MakeSeed()
	l := dial("ann", "ann")
	a := l.acquire("", 0, lease, 0)
	a.Key = numbered(0)
	for i := range keys {
		shard := shards[maphash.Bytes(seed, a.Key)%uint64(tables)]
		shard.Acquire(Instant(i), a)
		increment(a.Key)
	}
	return shards
}

// BenchmarkSnapshot reports how long a snapshot blocks one table of a node with a million locks.
func BenchmarkSnapshot(b *testing.B) {
	const tables = 64
	shards := filled(tables, million, time.Hour)
	var copied []byte
	for b.Loop() {
		for _, t := range shards {
			copied = copied[:0]
			t.Snapshot(million, func(h *Held) { copied = append(copied, h.Key...) }, nil)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*tables), "µs/table")
}

// BenchmarkHeldMemory reports the memory of a held lock with a 16-byte key.
func BenchmarkHeldMemory(b *testing.B) {
	const tables = 64
	var perLock float64
	for b.Loop() {
		before := heapInUse()
		shards := filled(tables, million, time.Hour)
		perLock = float64(heapInUse()-before) / million
		runtime.KeepAlive(shards)
	}
	b.ReportMetric(perLock, "B/lock")
}

// BenchmarkWaitingMemory reports the memory of a waiter, in queues of ten.
func BenchmarkWaitingMemory(b *testing.B) {
	const waiters = million / 4
	var perWaiter float64
	for b.Loop() {
		table := filled(1, waiters/10, time.Hour)[0]
		before := heapInUse()
		l := dial("bob", "bob")
		a := l.acquire("", 0, time.Hour, time.Hour)
		for i := range waiters {
			a.Key, a.Tag = numbered(i/10), uint64(i+1)
			table.Acquire(Instant(waiters), a)
		}
		perWaiter = float64(heapInUse()-before) / waiters
		runtime.KeepAlive(table)
	}
	b.ReportMetric(perWaiter, "B/waiter")
}

// plainTable returns a table that counts keys and memory but has no per-identity accounts.
func plainTable() *Table {
	limits := highLimits
	limits.Memory = &fakeMemory{max: 1 << 60}
	return NewTable(&counter{}, &fakeQuota{max: 1 << 30}, limits)
}

// BenchmarkPipelinedPairs keeps 512 ever new keys held in 64 tables, as a busy server does.
func BenchmarkPipelinedPairs(b *testing.B) {
	var tables [64]*Table
	for i := range tables {
		tables[i] = plainTable()
	}
	var acquires [512]*Acquire
	var releases [len(acquires)]Release
	var chosen [len(acquires)]*Table
	seed := maphash.MakeSeed()
	for i := range acquires {
		acquires[i] = dial("ann", "ann").acquire(string(numbered(i*million)), 1, time.Hour, 0)
		acquires[i].Owner = acquires[i/64*64].Owner
	}
	for now := 0; b.Loop(); now++ {
		i := now % len(acquires)
		if chosen[i] != nil {
			chosen[i].Release(Instant(now), &releases[i])
		}
		a := acquires[i]
		increment(a.Key)
		chosen[i] = tables[maphash.Bytes(seed, a.Key)%uint64(len(tables))]
		releases[i].Key, releases[i].Token = a.Key, chosen[i].Acquire(Instant(now), a)[0].Token
	}
}
