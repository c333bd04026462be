package quorum

import (
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
)

// tick runs the periodic work of the log and of Raft. It also extends the clock lease, which tells the
// sessions that the process has not been paused.
func (e *Engine) tick() {
	e.handleChange(func() {
		e.lastTick, e.lastWall = e.now, e.Env.Wall()
		e.State.ExtendClockLease(e.now, e.lastWall, e.timeout()/2)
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
			due = min(due, p.heard.Add(e.timeout()))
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
	gap := max(e.now.Since(e.lastTick), wall.Round(0).Sub(e.lastWall.Round(0)).Abs())
	if gap <= e.timeout()/2 {
		return
	}
	e.Env.Log().Warn("this node was paused", zap.String("event", "paused"), zap.String("node", e.config.Advertise),
		zap.String("detail", "for "+gap.Round(time.Millisecond).String()))
	e.lastTick, e.lastWall, e.unsettled = e.now, wall, true
	for _, p := range e.peers {
		if !p.dead {
			p.heard = e.now
		}
	}
	if e.arrival != nil {
		e.arrival.heard = e.now
	}
	if e.lead != nil {
		e.lead.round.doubted = true
		e.Shards.ProlongLeases()
	}
}
