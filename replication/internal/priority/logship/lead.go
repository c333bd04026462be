package logship

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// Asynchronous replies do not wait for a standby, but they may be only so far ahead of it. A planned stop has
// a few seconds to send the rest of the log, and the successor grants every key again whose entry has not
// arrived by then. So clients that are faster than the link are slowed to its speed.

const (
	// leadTime is how long the standby may need for the entries that it lacks of the answered decisions.
	leadTime = time.Second
	// minLead is the lead, in entries, while the standby has not shown that it is faster. A link of 2 Mbit/s
	// carries that many within a stop, even if each has 700 bytes.
	minLead = 1024
	// missedHeartbeats is the silence after which a standby counts as frozen or cut off.
	missedHeartbeats = 2
)

// pace measures how many entries a standby takes within leadTime.
type pace struct {
	// The current period began at since, with the standby at start. It has reached index.
	since        lockcore.Instant
	start, index uint64
	// previous is the result of the period before.
	previous uint64
}

func newPace(now lockcore.Instant, index uint64) pace {
	return pace{since: now, start: index, index: index}
}

// note takes the standby's position, and returns by how many entries that has grown.
func (p *pace) note(now lockcore.Instant, index uint64) (progress uint64) {
	progress = max(p.index, index) - p.index
	p.index += progress
	if length := now.Since(p.since); length >= leadTime {
		p.previous = uint64(float64(p.index-p.start) * leadTime.Seconds() / length.Seconds())
		p.since, p.start = now, p.index
	}
	return progress
}

// lead returns by how many entries replies may be ahead. It doubles with each round trip while the standby
// keeps up, so it does not limit a fast link, however long that is.
func (p *pace) lead() uint64 { return max(minLead, p.previous, p.index-p.start) }

// BeginStop lets replies get no further ahead of a standby that is behind, so that it catches up although the
// load goes on.
func (s *Sender) BeginStop() { s.stopping = true }

// allowReplies moves a follower's limit for replies, after an acknowledgement.
//
// A standby can be far behind, as when it has just returned. No reply could leave for a long time if the lead
// had to be restored first. So replies go on at half the standby's speed until it is.
func (s *Sender) allowReplies(f *follower) {
	progress := f.pace.note(s.env.Now(), f.acked)
	answered := min(f.allowed, s.log.Last())
	f.mustCatchUp = f.mustCatchUp || (s.stopping && f.isBehind())
	if f.mustCatchUp {
		f.allowed = max(f.acked, answered)
	} else {
		f.allowed = max(f.acked+f.pace.lead(), answered+progress/2)
	}
}

// asyncLimit returns the greatest index at the gate whose reply may leave, or [service.GateOpen]. Only the
// first standby in sync sets it, because that one takes over. A distant third node slows nobody.
func (s *Sender) asyncLimit() uint64 {
	limit := service.GateOpen
	for _, l := range *s.listed.Load() {
		f := l.follower
		if limit == service.GateOpen && l.InSync() && !s.isAway(l) {
			limit = s.indexBase + f.allowed
		} else {
			f.allowed = max(f.allowed, s.log.Last()+minLead) // If it sets the limit later, it takes over from here.
		}
	}
	return limit
}

// isAway reports whether a standby has fallen silent while it kept up. Its link is not too slow then, and
// waiting for it would only stall the clients until it is declared dead.
func (s *Sender) isAway(l *Link) bool {
	silent := s.env.Now().Since(l.HeardAt) >= missedHeartbeats*s.env.Options().Heartbeat
	return silent && !l.follower.isBehind()
}

// isBehind reports whether the standby's copy was half of leadTime old, or more, at its last progress.
func (f *follower) isBehind() bool { return f.progressAt.Since(f.lag.completeAt) >= leadTime/2 }
