package logship

import (
	"math"
	"sync/atomic"

	"github.com/caddylock/caddylock/internal/peer"
)

// batching is group commit for synchronous replication. In a round, each standby receives the
// entries so far and acknowledges them, while new ones collect for the next round. Wake-ups cost more than
// entries, so one acknowledgement should release many replies. It gains nothing to leave those replies
// to one goroutine, or to send the next round before them.
type batching struct {
	roundInFlight atomic.Bool
	// committed is the last entry of the last finished round. expectedBatch is how many entries
	// were waiting then, which estimates the number of concurrent requests.
	committed, expectedBatch atomic.Int64
	// awaited is the greatest index for which a reply waits at the gate. Later entries, such as a new
	// waiter's, start no round. The release that follows would have to wait for that round first.
	awaited atomic.Uint64
}

// await raises awaited to index, and reports whether that is a change.
func (b *batching) await(index uint64) (raised bool) {
	for old := b.awaited.Load(); old < index; old = b.awaited.Load() {
		if b.awaited.CompareAndSwap(old, index) {
			return true
		}
	}
	return false
}

// smallBatch is the number of concurrent requests up to which a round starts without delay.
const smallBatch = 128

// batchFull reports whether most of the expected entries have arrived.
func (b *batching) batchFull(last uint64) bool {
	expected := b.expectedBatch.Load()
	return expected <= smallBatch || int64(last)-b.committed.Load() >= expected/4*3
}

// roundDue reports whether the next round should start at once. Otherwise the entries leave after the
// short delay of peer.Conn.WakeSoon.
func (s *Sender) roundDue() bool {
	return s.batching.awaited.Load() > s.gate.Acked() && s.batching.batchFull(s.log.Last())
}

// Flush sends the entries of a batch of requests. Sessions call it concurrently, outside of any
// shard.
func (s *Sender) Flush() { s.notify(peer.Conn.Send) }

// notify signals new entries to the followers. It uses sendNow if a round should start.
func (s *Sender) notify(sendNow func(peer.Conn)) {
	signal := peer.Conn.WakeSoon
	if !s.batching.roundInFlight.Load() && s.roundDue() {
		signal = sendNow
	}
	for _, l := range *s.listed.Load() {
		signal(l.Conn)
	}
}

// finishRound allows the next round once every standby in sync has acknowledged this one.
func (s *Sender) finishRound() {
	b, listed := &s.batching, *s.listed.Load()
	committed := uint64(math.MaxUint64)
	for _, l := range listed {
		l.mu.Lock()
		inFlight := l.follower.inFlight
		l.mu.Unlock()
		if l.InSync() && inFlight > l.follower.acked {
			return
		}
		if inFlight != 0 {
			committed = min(committed, inFlight)
		}
	}
	if committed == math.MaxUint64 {
		b.roundInFlight.Store(false)
		return
	}
	b.expectedBatch.Store(int64(s.log.Last()) - b.committed.Load())
	b.committed.Store(int64(committed))
	b.roundInFlight.Store(false)
	for _, l := range listed {
		l.mu.Lock()
		l.follower.inFlight = 0
		sent := l.follower.reader.Index
		l.mu.Unlock()
		switch {
		case sent >= s.log.Last():
		case s.roundDue():
			l.Send()
		default:
			l.WakeSoon()
		}
	}
}
