package sim

import (
	"bytes"
	"slices"
	"time"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// trap is a fault that fires when a node sends a certain type of frame.
type trap struct {
	target   target
	timing   timing
	action   action
	duration time.Duration
}

// target is the type of frame that a trap or a story's trigger waits for.
type target uint8

const (
	targetOffer target = iota
	targetReady
	targetTakeOver
	targetSnapshot
	targetEntries
	// targetGrant matches entries that begin with a grant.
	targetGrant
	targetJoin
	// targetFetch matches a candidate's request for a more recent copy.
	targetFetch
	targetGrants
	targetEnd
	targetAck
	targetBegin
	targetHeartbeat
	targetReleases
	targetClaims
	// targetSignOfLife matches the empty message of a node that is reading its locks for a merge.
	targetSignOfLife
	// The remaining targets are Raft messages, in the order of raftTargets.
	targetVoteRequest
	targetVote
	targetTransfer
	targetAppend
	targetAppended
	targetRaftSnapshot
)

// framePrefixes holds the first bytes of each target's frames.
var framePrefixes = [...][]byte{
	targetOffer:      append([]byte{byte(oplog.Control)}, `{"Offer"`...),
	targetReady:      append([]byte{byte(oplog.Control)}, `{"Ready"`...),
	targetTakeOver:   append([]byte{byte(oplog.Control)}, `{"TakeOver"`...),
	targetSnapshot:   {byte(oplog.Snapshot)},
	targetEntries:    {byte(oplog.Entries)},
	targetGrant:      {byte(oplog.Entries)},
	targetJoin:       {byte(oplog.Join)},
	targetFetch:      {byte(oplog.Join)},
	targetGrants:     {byte(oplog.Grants)},
	targetEnd:        {byte(oplog.End)},
	targetAck:        {byte(oplog.Ack)},
	targetBegin:      {byte(oplog.Begin)},
	targetHeartbeat:  append([]byte{byte(oplog.Control)}, `{"Heartbeat"`...),
	targetReleases:   append([]byte{byte(oplog.Control)}, `{"Released"`...),
	targetClaims:     append([]byte{byte(oplog.Control)}, `{"Claimed"`...),
	targetSignOfLife: append([]byte{byte(oplog.Control)}, `{}`...),
}

// matchesOn is like matches for the frame that a link is sending, which may be part of a Raft message.
func (t target) matchesOn(e *linkEnd, frame []byte) bool {
	if t >= targetVoteRequest {
		return e.message != nil && e.message.GetType() == raftTargets[t-targetVoteRequest]
	}
	return t.matches(frame)
}

func (t target) matches(frame []byte) bool {
	if !bytes.HasPrefix(frame, framePrefixes[t]) {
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

// timing is when a trap acts, relative to its frame.
type timing uint8

const (
	// insteadOfFrame drops the frame and breaks the link.
	insteadOfFrame timing = iota
	// afterFrame acts just after the frame has arrived.
	afterFrame
	// aroundFrame acts at a random time shortly before or after the arrival.
	aroundFrame
	numTimings
)

// action is what a trap does to the link or to the nodes at its ends.
type action uint8

const (
	resetLink action = iota
	partitionLink
	crashSender
	crashReceiver
	pauseReceiver
	numActions
	// The remaining actions occur only in quorum runs.
	cutSendersPower
	pauseSender
)

// planTrap returns a random trap that the class allows.
func planTrap(r rng, c class) trap {
	s := trap{
		target: pick(r, targetOffer, targetReady, targetReady, targetReady, targetTakeOver, targetTakeOver, targetTakeOver,
			targetTakeOver, targetTakeOver, targetSnapshot, targetEntries, targetGrant, targetJoin, targetGrants, targetEnd, targetAck),
		timing: timing(r.IntN(int(numTimings))), action: action(r.IntN(int(numActions))),
	}
	if s.target == targetTakeOver && r.chance(0.5) {
		s.timing, s.action = afterFrame, resetLink
	}
	if c != wild {
		s.action = pick(r, resetLink, crashSender, crashReceiver)
	}
	return s
}

// fireTrap fires and removes the first trap that matches a frame.
func (w *world) fireTrap(e *linkEnd, frame []byte) {
	for i, s := range w.traps {
		if !s.target.matchesOn(e, frame) {
			continue
		}
		w.traps = slices.Delete(w.traps, i, i+1)
		from, to := e.slot.t.p.host, e.other.slot.t.p.host
		w.tracef("trap: %+v at %.60q from %s to %s", s, e.frameText(frame), from.name, to.name)
		hit := func() { w.applyTrap(s, e, from, to) }
		switch s.timing {
		case insteadOfFrame:
			w.after(0, func() {
				e.out.dropInFlight()
				e.reset()
				hit()
			})
		case afterFrame:
			w.after(0, func() { e.out.put(0, hit) })
		default:
			w.after(w.between(0, 4*w.net.latency), hit)
		}
		return
	}
}

func (w *world) applyTrap(s trap, e *linkEnd, from, to *host) {
	if w.healed {
		return
	}
	switch s.action {
	case resetLink:
		e.reset()
	case partitionLink:
		w.partition(s.duration, &from.machine, &to.machine, w.chance(0.5))
	case crashSender:
		from.crash(false)
		w.restart(from, s.duration)
	case crashReceiver:
		to.crash(false)
		w.restart(to, s.duration)
	case cutSendersPower:
		w.cutPower(from, s.duration)
	case pauseSender:
		w.injectClockFault(&fault{kind: faultPause, duration: s.duration}, from)
	case pauseReceiver:
		w.injectClockFault(&fault{kind: faultPause, duration: s.duration}, to)
	}
}
