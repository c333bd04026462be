package raftlog

import (
	"cmp"
	"slices"
	"sync"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// maxBatch is the size in bytes at which a batch is full.
const maxBatch = 256 << 10

// Batcher collects the leader's decisions into rounds. A round is one or more batches that the leader
// proposes together. Every reply waits until its round is committed, even if the request changed nothing,
// because only a commit proves that the node was still the leader.
//
// Its methods may be called concurrently, and with a shard's mutex held.
type Batcher struct {
	// MaxBatch replaces maxBatch, unless it is 0.
	MaxBatch int

	mu sync.Mutex
	// round is the number of the current round. due reports whether the leader must propose it.
	round uint64
	due   bool
	// requests counts the calls of Record that wait for the current round.
	requests int
	// batches are those of the current round. Record appends to the last one. A leader always has one.
	batches []batch
	// decisions counts the decisions since the founding, including those that are not committed.
	decisions uint64
}

type batch struct {
	data      []byte
	decisions uint64
}

// Record adds the entries of the effects to the current round, and returns the round's number. waits
// reports whether the effects include a decision or a reply, which must wait for that round.
func (b *Batcher) Record(effects []lockcore.Effect, entries oplog.Encoded) (round uint64, waits bool) {
	waits = entries.Count > 0 || slices.ContainsFunc(effects, func(e lockcore.Effect) bool { return e.Conn != nil })
	b.mu.Lock()
	defer b.mu.Unlock()
	for rest := entries.Bytes; len(rest) > 0; {
		if len(b.batches[len(b.batches)-1].data) >= cmp.Or(b.MaxBatch, maxBatch) {
			b.batches = append(b.batches, batch{data: make([]byte, headSize)})
		}
		open, size := &b.batches[len(b.batches)-1], oplog.SkipEntry(rest)
		open.data, rest = append(open.data, rest[:size]...), rest[size:]
		open.decisions++
		b.decisions++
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

// Due reports whether a decision, a reply or a caller of RequestRound waits for the current round.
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

// SkipTo ensures that the current round has a greater number than the given one.
func (b *Batcher) SkipTo(round uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.round = max(b.round, round+1)
}

// Take ends the current round and returns its number. It passes each batch to propose, which may keep the
// data. It calls stamp for the batches' time only after the round's last decision, because an earlier time
// would make leases end early on the followers.
func (b *Batcher) Take(stamp func() (at lockcore.Instant, generation uint64), propose func(data []byte)) (round uint64) {
	b.mu.Lock()
	taken := b.batches
	round = b.round
	b.round++
	b.due = false
	b.requests = 0
	b.batches = []batch{{data: make([]byte, headSize, len(taken[0].data))}}
	b.mu.Unlock()
	at, generation := stamp()
	for _, one := range taken {
		putHead(one.data, kindBatch, uint64(at), generation, one.decisions)
		propose(one.data)
	}
	return round
}

// reset discards the current round and sets the count of decisions. A follower passes 0.
func (b *Batcher) reset(decisions uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.batches, b.due, b.decisions = []batch{{data: make([]byte, headSize)}}, false, decisions
}

// decided returns the number of decisions in the leader's tables, or 0 on a follower.
func (b *Batcher) decided() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.decisions
}
