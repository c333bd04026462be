package raftlog

import (
	"time"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// Log time stands still without a leader, so the next one must learn how long the outage was. A node
// that has followed the last leader measures it with its monotonic clock. Any other node compares its
// wall clock with the epoch that the leader has recorded.

// maxEpochDrift is the step of the leader's wall clock at which it records its epoch again.
const maxEpochDrift = 100 * time.Millisecond

// clockState is what this process knows about the log time.
type clockState struct {
	// followed is the last generation of which it applied a batch while that leader was in office.
	followedGeneration uint64
	// recorded is the epoch that it last recorded as the leader.
	recordedEpoch int64
}

// noteEpoch takes the epoch from a batch, before the batch's generation is applied. An epoch holds
// only for its generation, because a leader of an earlier release records none.
func (s *State) noteEpoch(generation uint64, decisions []byte) {
	if epoch := oplog.LastEpoch(decisions); epoch != 0 || generation > s.Generation {
		s.Epoch = epoch
	}
}

// updateClock moves the stopped clock to the log time. current reports whether that time comes from
// the current leader.
func (l *Log) updateClock(current bool) {
	followed := l.clock.followedGeneration == l.state.Generation
	if current {
		l.clock.followedGeneration = l.state.Generation
	}
	if l.mode == leading {
		return
	}
	l.Shards.AdvanceClock(l.state.Time)
	switch {
	case followed && l.Shards.Outage() > 0: // The batch with the least delay is the best measure.
	case followed, current, l.state.Epoch == 0:
		l.Shards.SetOutage(0)
	default:
		l.Shards.SetOutage(time.Duration(l.Shards.Epoch() - l.state.Epoch))
	}
}

// checkWallClock follows a step of the wall clock.
func (l *Log) checkWallClock() {
	switch {
	case l.mode == leading && time.Duration(l.Shards.Epoch()-l.clock.recordedEpoch).Abs() > maxEpochDrift:
		l.clock.recordedEpoch = l.Shards.RecordEpoch()
	case l.mode == following && l.state.Epoch != 0:
		l.updateClock(false)
	}
}
