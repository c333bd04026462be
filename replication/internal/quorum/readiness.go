package quorum

import "github.com/caddylock/caddylock/lockcore"

// readiness follows whether this node, as a standby, could stand in for another voter.
type readiness struct {
	// caughtUpAt is when it last had every entry that the leader had announced, or 0.
	caughtUpAt lockcore.Instant
}

// evaluate tells the sessions what to answer a readiness probe.
func (r *readiness) evaluate(e *Engine) {
	active, self := e.peerAt(e.view.active), e.member(e.raftLog.Identity().Node)
	switch {
	case active != nil && !active.mode.InQuorum:
		// The others have yet to switch to a quorum. A rolling restart waits for this node before it
		// switches the next one.
		e.State.SetInSync(true)
	case active == nil || self == nil || !self.Voter || !e.raftLog.Formed() || !e.raftLog.Loaded() || e.diskFailing():
		r.caughtUpAt = 0
		e.State.SetInSync(false)
	default:
		if e.compareLogs(active) <= 0 {
			r.caughtUpAt = e.now
		}
		// Under load, the newest entries are always on their way.
		e.State.SetInSync(r.caughtUpAt != 0 && e.now.Since(r.caughtUpAt) < e.timeout())
	}
}
