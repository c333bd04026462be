package raftlog

import (
	"cmp"
	"slices"
	"sync"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// maxBatch is the size at which the next decisions begin another batch.
const maxBatch = 256 << 10

// Batcher collects the leader's decisions into rounds. A reply waits until its round is committed,
// even if it changed nothing, because only that proves that the node was still the leader.
//
// Its methods may be called concurrently, also under a shard's mutex.
type Batcher struct {
	// MaxBatch replaces maxBatch, unless it is 0.
	MaxBatch int

	mu sync.Mutex
	// round numbers the round that is being collected. due reports whether anything waits for it.
	round uint64
	due   bool
	// calls counts the calls of Record that wait for it.
	requests int
	// batches has at least one element while the tables lead. The last one is open.
	batches []batch
	// decisions counts the decisions since the founding, including those that are not committed.
	decisions uint64
}

type batch struct {
	data      []byte
	decisions uint64
}

// Record adds the effects to the current round, and returns its number. waits reports whether they
// need it.
func (b *Batcher) Record(effects []lockcore.Effect) (round uint64, waits bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for part := range slices.Chunk(effects, 1024) {
		if len(b.batches[len(b.batches)-1].data) >= cmp.Or(b.MaxBatch, maxBatch) {
			b.batches = append(b.batches, batch{data: make([]byte, headSize)})
		}
		open := &b.batches[len(b.batches)-1]
		var added int
		open.data, added = oplog.AppendEffects(open.data, part)
		open.decisions += uint64(added)
		b.decisions += uint64(added)
		waits = waits || added > 0 || slices.ContainsFunc(part, func(e lockcore.Effect) bool { return e.Conn != nil })
	}
	if waits {
		b.due = true
		b.requests++
	}
	return b.round, waits
}

// RequestRound makes the current round due even if it has no decisions, and returns its number.
func (b *Batcher) RequestRound() (round uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.due = true
	return b.round
}

// Due reports whether anything waits for the current round.
func (b *Batcher) Due() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.due
}

// Requests returns about how many requests wait for the current round.
func (b *Batcher) Requests() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.requests
}

// Round returns the number of the current round.
func (b *Batcher) Round() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.round
}

// SkipTo continues the numbers of the rounds after the given one.
func (b *Batcher) SkipTo(round uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.round = max(b.round, round+1)
}

// Take ends the current round, and passes the data of its entries to propose, which owns them from
// then on. stamp is called after the round's last decision, so no lease of a follower ends early.
func (b *Batcher) Take(stamp func() (at lockcore.Instant, generation uint64), propose func(data []byte)) (round uint64) {
	b.mu.Lock()
	taken := b.batches
	round, b.round, b.due, b.requests = b.round, b.round+1, false, 0
	b.batches = []batch{{data: make([]byte, headSize, len(taken[0].data))}}
	b.mu.Unlock()
	at, generation := stamp()
	for _, one := range taken {
		putHead(one.data, kindBatch, uint64(at), generation, one.decisions)
		propose(one.data)
	}
	return round
}

// reset drops the current round. decisions is the count to go on from, or 0 if the tables follow.
func (b *Batcher) reset(decisions uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.batches, b.due, b.decisions = []batch{{data: make([]byte, headSize)}}, false, decisions
}

func (b *Batcher) decided() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.decisions
}
