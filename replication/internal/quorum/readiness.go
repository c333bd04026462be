package quorum

import "github.com/caddylock/caddylock/lockcore"

// readiness tracks whether this standby is an up-to-date voter, so that another node can be stopped
// safely.
type readiness struct {
	// caughtUpAt is when this node last had every entry that the leader had announced, or 0.
	caughtUpAt lockcore.Instant
}

// evaluate updates the answer that the sessions give to a readiness probe.
func (r *readiness) evaluate(e *Engine) {
	active, self := e.peerAt(e.view.active), e.member(e.raftLog.Identity().Node)
	switch {
	case active != nil && !active.mode.InQuorum:
		// The active node has not switched to a quorum yet. This node counts as ready, because a rolling
		// restart waits for it before it switches the next node.
		e.State.SetInSync(true)
	case active == nil || self == nil || !self.Voter || !e.raftLog.Formed() || !e.raftLog.Loaded() || e.diskFailing():
		r.caughtUpAt = 0
		e.State.SetInSync(false)
	default:
		if e.compareLogs(active) <= 0 {
			r.caughtUpAt = e.now
		}
		// Allow a lag of one failure timeout, because under load the newest entries are always in transit.
		e.State.SetInSync(r.caughtUpAt != 0 && e.now.Since(r.caughtUpAt) < e.timeout())
	}
}
