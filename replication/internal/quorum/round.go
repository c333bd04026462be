package quorum

import (
	"cmp"
	"context"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// Above smallRound concurrent requests, a round waits up to roundDelay for most of them. Its messages
// and syncs cost more than a hundred decisions.
const (
	smallRound = 128
	roundDelay = time.Millisecond
)

// round is the round in flight.
type round struct {
	number   uint64
	requests int
	// uncommitted counts its batches that are not applied yet. It is 0 between two rounds.
	uncommitted int
	// doubted reports whether the process was paused meanwhile. The followers' answers may then be
	// older than their votes for a successor.
	doubted bool
}

// Record implements [shards.Recorder]. The index is the round that the replies must wait for.
func (e *Engine) Record(effects []lockcore.Effect, batched bool) (index uint64, added bool) {
	round, waits := e.batcher.Record(effects)
	if waits && !batched && !e.roundInFlight.Load() && e.flushPending.CompareAndSwap(false, true) {
		e.Env.Go(func() {
			e.flushPending.Store(false)
			e.Flush()
		})
	}
	return round, waits
}

// Flush starts a round for the recorded decisions, unless one is in flight. Sessions call it outside
// of any shard.
func (e *Engine) Flush() {
	if !e.roundInFlight.Load() {
		e.handle(func() {})
	}
}

// proposeRound reports whether it has begun a round.
func (e *Engine) proposeRound() bool {
	l := e.lead
	if l == nil || l.round.uncommitted > 0 || e.handoffs.transferring() || !e.batcher.Due() || e.delaysRound() {
		return false
	}
	e.roundInFlight.Store(true)
	l.round, l.lastRoundAt, l.delayedUntil = round{requests: e.batcher.Requests()}, e.now, 0
	var err error
	l.round.number = e.batcher.Take(func() (lockcore.Instant, uint64) {
		return e.Shards.Time(e.Env.Now()), e.Shards.Tokens.Generation()
	}, func(batch []byte) {
		if l.round.uncommitted++; err == nil {
			err = e.raft.Propose(batch)
		}
	})
	if err != nil {
		e.resign()
	}
	return true
}

// delaysRound reports whether the round should wait for more requests.
func (e *Engine) delaysRound() bool {
	l := e.lead
	if l.expected <= cmp.Or(e.Env.Sizes.Round, smallRound) || e.batcher.Requests() >= l.expected/4*3 {
		return false
	}
	if l.delayedUntil == 0 {
		l.delayedUntil = e.now.Add(roundDelay)
		e.Env.SetAlarm(&e.roundAlarm, roundDelay)
	}
	return e.now < l.delayedUntil
}

// batchCommitted counts one of this leader's batches.
func (e *Engine) batchCommitted() {
	l := e.lead
	if l.round.uncommitted--; l.round.uncommitted > 0 {
		return
	}
	e.roundInFlight.Store(false)
	l.expected = l.round.requests + e.batcher.Requests()
	e.unsettled = e.unsettled || e.State.Mode() != service.Deciding || e.stopping
	if l.round.doubted {
		e.batcher.RequestRound()
		return
	}
	e.committedRound, l.serving = l.round.number, true
}

// drained reports whether all decisions of the leader are committed and answered.
func (e *Engine) drained() bool { return e.lead.round.uncommitted == 0 && !e.batcher.Due() }

// AwaitCommit reports whether the decisions so far were committed within twice the failure timeout.
func (e *Engine) AwaitCommit() (committed bool) {
	var l *leadership
	var round uint64
	e.handle(func() {
		if l = e.lead; l != nil {
			round = e.batcher.RequestRound()
		}
	})
	e.Mu.Lock()
	defer e.Mu.Unlock()
	e.WaitWhile(context.Background(), 2*e.timeout(), func() bool {
		committed = l != nil && e.lead == l && e.committedRound >= round
		return e.running && l != nil && e.lead == l && !committed
	})
	return committed
}
