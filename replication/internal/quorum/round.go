package quorum

import (
	"cmp"
	"context"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// With more than smallRound concurrent requests, the leader delays a round by up to roundDelay until three
// quarters of them have arrived. Fewer rounds are faster then, because the messages and syncs of one round
// cost more than a hundred decisions.
const (
	smallRound = 128
	roundDelay = time.Millisecond
)

// round describes the round that the leader has proposed last.
type round struct {
	number   uint64
	requests int
	// uncommitted counts the round's batches that are not committed yet. It is 0 between two rounds.
	uncommitted int
	// doubted reports whether the process was paused while the round was in flight. The followers may have
	// acknowledged it and then elected another leader, so its commit releases no replies.
	doubted bool
}

// Record implements [shards.Recorder]. It adds the effects to the current round, and returns that round as
// the index for which their replies must wait. If batched is set, the caller calls Flush afterwards.
// Otherwise Record schedules the flush itself.
func (e *Engine) Record(effects []lockcore.Effect, entries oplog.Encoded, batched bool) (index uint64, mustSend bool) {
	round, waits := e.batcher.Record(effects, entries)
	if waits && !batched && !e.roundInFlight.Load() && e.flushPending.CompareAndSwap(false, true) {
		e.Env.Go(func() {
			e.flushPending.Store(false)
			e.Flush()
		})
	}
	return round, waits
}

// Flush proposes the recorded decisions as a round, unless a round is in flight. The caller must not hold
// a shard's mutex.
func (e *Engine) Flush() {
	if !e.roundInFlight.Load() {
		e.handle(func() {})
	}
}

// proposeRound proposes the next round if it is due and none is in flight. It reports whether it did.
func (e *Engine) proposeRound() bool {
	l := e.lead
	if l == nil || l.round.uncommitted > 0 || e.handoffs.transferring() || !e.batcher.Due() || e.delaysRound() {
		return false
	}
	e.roundInFlight.Store(true)
	l.round = round{requests: e.batcher.Requests()}
	l.lastRoundAt = e.now
	l.delayedUntil = 0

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

// batchCommitted handles the commit of one of this leader's batches. After the round's last batch, it
// marks the round as committed, and advance then releases the replies.
func (e *Engine) batchCommitted() {
	l := e.lead
	if l.round.uncommitted--; l.round.uncommitted > 0 {
		return
	}
	e.roundInFlight.Store(false)
	l.roundTime = e.now.Since(l.lastRoundAt)
	l.expected = l.round.requests + e.batcher.Requests()
	e.unsettled = e.unsettled || e.State.Mode() != service.Deciding || e.stopping
	if l.round.doubted {
		e.batcher.RequestRound()
		return
	}
	e.committedRound, l.serving = l.round.number, true
}

// drained reports whether the leader has no round in flight, and nothing waits for the next one.
func (e *Engine) drained() bool { return e.lead.round.uncommitted == 0 && !e.batcher.Due() }

// AwaitCommit waits until all decisions so far are committed, and reports whether they were. It gives up
// after twice the failure timeout, or when this node stops leading.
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
