package sim

import (
	"bytes"
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
)

// snipe is a fault that waits for a certain frame.
type snipe struct {
	target target
	timing timing
	action action
	lasts  time.Duration
}

// target is what a snipe waits for.
type target uint8

const (
	targetOffer target = iota
	targetReady
	targetTakeOver
	targetSnapshot
	targetEntries
	// targetGrant are entries that begin with a grant.
	targetGrant
	targetJoin
	// targetFetch asks for a fuller copy.
	targetFetch
	targetGrants
	targetEnd
	targetAck
	targetBegin
	targetHeartbeat
	targetReleases
	targetClaims
)

// begins is how the frames of the targets begin.
var begins = [...][]byte{
	targetOffer:     append([]byte{byte(oplog.Control)}, `{"Offer"`...),
	targetReady:     append([]byte{byte(oplog.Control)}, `{"Ready"`...),
	targetTakeOver:  append([]byte{byte(oplog.Control)}, `{"TakeOver"`...),
	targetSnapshot:  {byte(oplog.Snapshot)},
	targetEntries:   {byte(oplog.Entries)},
	targetGrant:     {byte(oplog.Entries)},
	targetJoin:      {byte(oplog.Join)},
	targetFetch:     {byte(oplog.Join)},
	targetGrants:    {byte(oplog.Grants)},
	targetEnd:       {byte(oplog.End)},
	targetAck:       {byte(oplog.Ack)},
	targetBegin:     {byte(oplog.Begin)},
	targetHeartbeat: append([]byte{byte(oplog.Control)}, `{"Heartbeat"`...),
	targetReleases:  append([]byte{byte(oplog.Control)}, `{"Released"`...),
	targetClaims:    append([]byte{byte(oplog.Control)}, `{"Claimed"`...),
}

// is reports whether a frame is one of the target's.
func (t target) is(frame []byte) bool {
	if !bytes.HasPrefix(frame, begins[t]) {
		return false
	}
	switch t {
	case targetFetch:
		f, err := oplog.ReadJoin(frame[1:])
		return err == nil && f.Fetch
	case targetGrant:
		var first oplog.Entry
		f, err := oplog.ReadEntries(frame[1:])
		if err == nil {
			_, err = oplog.ReadEntry(f.Raw, &first, new(oplog.Owners))
		}
		return err == nil && first.Kind == oplog.Granted
	}
	return true
}

// timing is when a snipe hits.
type timing uint8

const (
	// instead: the frame is lost, and the link breaks.
	instead timing = iota
	// behind: when the frame has just arrived.
	behind
	// about: at some time about then.
	about
	timings
)

// action is what a snipe does to the link or the nodes at its ends.
type action uint8

const (
	sever action = iota
	cut
	crashSender
	crashReceiver
	pauseReceiver
	actions
)

// planSnipe picks what a class may have.
func planSnipe(d dice, c class) snipe {
	s := snipe{
		target: pick(d, targetOffer, targetReady, targetReady, targetReady, targetTakeOver, targetTakeOver, targetTakeOver,
			targetTakeOver, targetTakeOver, targetSnapshot, targetEntries, targetGrant, targetJoin, targetGrants, targetEnd, targetAck),
		timing: timing(d.IntN(int(timings))), action: action(d.IntN(int(actions))),
	}
	if s.target == targetTakeOver && d.chance(0.5) {
		s.timing, s.action = behind, sever
	}
	if c != wild {
		s.action = pick(d, sever, crashSender, crashReceiver)
	}
	return s
}

// fire looks whether a frame is what a snipe waits for.
func (w *world) fire(e *linkEnd, frame []byte) {
	for i, s := range w.snipes {
		if !s.target.is(frame) {
			continue
		}
		w.snipes = append(w.snipes[:i], w.snipes[i+1:]...)
		from, to := e.slot.t.p.host, e.other.slot.t.p.host
		w.tracef("snipe: %+v at %q from %s to %s", s, begins[s.target], from.name, to.name)
		hit := func() { w.hit(s, e, from, to) }
		switch s.timing {
		case instead:
			w.after(0, func() {
				e.out.lose()
				e.sever()
				hit()
			})
		case behind:
			w.after(0, func() { e.out.put(0, hit) })
		default:
			w.after(w.between(0, 4*w.net.latency), hit)
		}
		return
	}
}

func (w *world) hit(s snipe, e *linkEnd, from, to *host) {
	if w.healed {
		return
	}
	switch s.action {
	case sever:
		e.sever()
	case cut:
		w.cut(s.lasts, &from.machine, &to.machine, w.chance(0.5))
	case crashSender:
		from.crash(false)
		w.restart(from, s.lasts)
	case crashReceiver:
		to.crash(false)
		w.restart(to, s.lasts)
	case pauseReceiver:
		w.strikeClock(&fault{kind: faultPause, lasts: s.lasts}, to)
	}
}
