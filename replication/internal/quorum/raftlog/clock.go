package raftlog

import (
	"time"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// Log time stands still while there is no leader, so the next leader must find out how long that outage
// lasted. A node that followed the previous leader measures the outage with its monotonic clock. Any other
// node compares its wall clock with [State.Epoch], which the previous leader recorded.

// maxEpochDrift is how far the leader's wall clock may step before the leader records a new epoch.
const maxEpochDrift = 100 * time.Millisecond

// clockState is what this process remembers to relate the log time to real time.
type clockState struct {
	// followedGeneration is the last generation whose batches this process applied while their leader
	// still led.
	followedGeneration uint64
	// recordedEpoch is the epoch that this process last recorded as the leader.
	recordedEpoch int64
}

// noteEpoch updates Epoch from a batch. Call it before updating Generation. A new generation without an
// epoch clears the old epoch, because a leader of an earlier release records none.
func (s *State) noteEpoch(generation uint64, decisions []byte) {
	if epoch := oplog.LastEpoch(decisions); epoch != 0 || generation > s.Generation {
		s.Epoch = epoch
	}
}

// updateClock moves a follower's stopped clock to the log time, and updates its estimate of the outage.
// current reports whether the last batch came from the leader of the current term.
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
	case followed && l.Shards.Outage() > 0: // Keep the estimate from the batch that arrived fastest.
	case followed, current, l.state.Epoch == 0:
		l.Shards.SetOutage(0)
	default:
		l.Shards.SetOutage(time.Duration(l.Shards.Epoch() - l.state.Epoch))
	}
}

// checkWallClock reacts to a step of the wall clock. A leader records a new epoch, and a follower
// estimates the outage again.
func (l *Log) checkWallClock() {
	switch {
	case l.mode == leading && time.Duration(l.Shards.Epoch()-l.clock.recordedEpoch).Abs() > maxEpochDrift:
		l.clock.recordedEpoch = l.Shards.RecordEpoch()
	case l.mode == following && l.state.Epoch != 0:
		l.updateClock(false)
	}
}
