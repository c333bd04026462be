package quorum

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/role"
)

// tick runs the periodic work of the log and of Raft. It also extends the clock lease, which tells the
// sessions that the process has not been paused.
func (e *Engine) tick() {
	e.handleChange(func() {
		e.lastTick = role.Pulse{Now: e.now, Wall: e.Env.Wall()}
		e.State.ExtendClockLease(e.now, e.lastTick.Wall, e.timeout()/2)
		e.raftLog.Tick()
		if e.nextRaftTick <= e.now {
			e.nextRaftTick = e.now.Add(e.timeout() / ticksPerTimeout)
			e.tickLeader()
		}
	})
}

// due returns when the next tick is needed.
func (e *Engine) due() lockcore.Instant {
	due := min(e.nextRaftTick, e.view.nextHeartbeat)
	for _, at := range []lockcore.Instant{e.election.at, e.handoffs.deadline()} {
		if at > e.now {
			due = min(due, at)
		}
	}
	for _, p := range e.peers {
		if e.alive(p) {
			due = min(due, p.SilentSince().Add(e.timeout()))
		}
	}
	return due
}

// observeClocks reads the clocks before every event, and detects a pause of the process. After a pause it
// gives the peers and the holders more time, because this node could not hear them. It also distrusts the
// round in flight, because the answers that are waiting on the links may be out of date.
func (e *Engine) observeClocks() {
	mono, wall := e.Env.Clock()
	e.now = max(e.now, lockcore.Instant(mono))
	timeout := e.timeout()
	if timeout != e.lastTimeout {
		for _, p := range e.peers {
			p.ChangeTimeout(e.now, e.lastTimeout, timeout)
		}
		e.lastTimeout = timeout
	}

	pulse := role.Pulse{Now: e.now, Wall: wall}
	if !pulse.PausedSince(e.lastTick, timeout, e.log, e.config.Advertise) {
		return
	}

	e.lastTick, e.unsettled = pulse, true
	for _, p := range e.peers {
		p.Heard(e.now)
	}
	if e.arrival != nil {
		e.arrival.heard = e.now
	}
	if e.lead != nil {
		e.lead.round.doubted = true
		e.Shards.ProlongLeases()
		e.Clients.ExpectReconnects()
	}
}
