package quorum

import "github.com/caddylock/caddylock/lockcore"

// readiness follows whether this node, as a standby, could stand in for another voter.
type readiness struct {
	// caughtUpAt is when it last had every entry that the leader had announced, or 0.
	caughtUpAt lockcore.Instant
}

// evaluate tells the sessions what to answer a readiness probe.
func (r *readiness) evaluate(e *Engine) {
	active, self := e.PeerAt(e.view.active), e.Member(e.Log.Identity().Node)
	switch {
	case active != nil && !active.Mode.InQuorum:
		// The others have yet to switch to a quorum. A rolling restart waits for this node before it
		// switches the next one.
		e.State.SetInSync(true)
	case active == nil || self == nil || !self.Voter || !e.Log.Formed() || !e.Log.Loaded() || e.Failing():
		r.caughtUpAt = 0
		e.State.SetInSync(false)
	default:
		if e.CompareLogs(active) <= 0 {
			r.caughtUpAt = e.Now
		}
		// Under load, the newest entries are always on their way.
		e.State.SetInSync(r.caughtUpAt != 0 && e.Now.Since(r.caughtUpAt) < e.Timeout())
	}
}
