package sim

import (
	"slices"
	"time"
)

// trigger is a step that a story postpones until a frame arrives or a node logs an event. It lets a
// story inject a fault into an exchange that takes less than a millisecond.
type trigger struct {
	// at is the file and line of the step.
	at string
	do func()
	// from, to and frame describe the frame; skip is how many such frames pass first.
	from, to *host
	frame    target
	skip     int
	event    logEvent
	done     bool
}

// frameNames are the frames that a story can wait for.
var frameNames = map[string]target{
	"offer": targetOffer, "ready": targetReady, "take-over": targetTakeOver, "heartbeat": targetHeartbeat,
	"join": targetJoin, "fetch": targetFetch, "start of a copy": targetBegin, "snapshot": targetSnapshot,
	"entries": targetEntries, "end of a copy": targetEnd, "acknowledgement": targetAck,
	"grants": targetGrants, "releases": targetReleases, "claimed releases": targetClaims, "sign of life": targetSignOfLife,
}

func (s *story) beforeFrame(args []string) {
	frame, known := frameNames[args[2]]
	if !known {
		s.fail("there is no frame %q", args[2])
	}
	t := &trigger{at: s.at, do: s.parse(args[4]), to: s.node(args[0]), from: s.node(args[3]), frame: frame}
	if args[1] != "" {
		t.skip = s.number(args[1]) - 1
	}
	s.triggers = append(s.triggers, t)
}

func (s *story) whenLogged(args []string) {
	s.triggers = append(s.triggers, &trigger{at: s.at, do: s.parse(args[2]), event: logEvent{s.node(args[0]), args[1]}})
}

// frameSent notes the facts in a frame, and puts the triggers that wait for it into the pipe just ahead of it.
func (s *story) frameSent(e *linkEnd, frame []byte) {

	for _, t := range s.triggers {
		if t.from == e.slot.t.p.host && t.to == e.other.slot.t.p.host && t.frame.matches(frame) {
			e.out.put(0, func() {
				if e.other.state == linkUp {
					s.fire(t)
				}
			})
		}
	}
}

// eventLogged counts an event. Its triggers fire once the node has released its mutexes.
func (s *story) eventLogged(h *host, name string) {
	event := logEvent{h, name}
	s.logged[event]++
	for _, t := range s.triggers {
		if t.event == event {
			s.w.after(0, func() { s.fire(t) })
		}
	}
}

func (s *story) fire(t *trigger) {
	if t.skip--; t.done || t.skip >= 0 {
		return
	}
	t.done = true
	s.w.tracef("--- the step of %s", t.at)
	t.do()
}

// awaitTriggers lets time pass until every postponed step has run, for a minute at most.
func (s *story) awaitTriggers([]string) {
	s.checkNoUnreadReplies()
	waits := func(t *trigger) bool { return !t.done }
	for end := s.w.now + time.Minute; s.w.now < end && slices.ContainsFunc(s.triggers, waits); {
		s.advance(time.Millisecond)
	}
	s.allTriggered()
}

// allTriggered fails the story if one of its postponed steps never ran.
func (s *story) allTriggered() {
	for _, t := range s.triggers {
		if !t.done {
			s.at = t.at
			s.fail("the frame or event that this step waits for never came")
		}
	}
}
