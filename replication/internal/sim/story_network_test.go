package sim

import "github.com/caddylock/caddylock/internal/peer"

// This file has the story steps that change the network.

// machine returns the machine of the named node or caller.
func (s *story) machine(name string) *machine {
	if h := s.w.hostAt(addr(name)); h != nil {
		return &h.machine
	}
	return &s.caller(name).machine
}

// cannotReach delays all packets from the first machine to the second.
func (s *story) cannotReach(args []string) {
	s.w.plan.class = wild
	s.w.setBlocked(s.machine(args[0]), s.machine(args[1]), true)
}

func (s *story) cannotReachEachOther(args []string) {
	for _, a := range names(args[0]) {
		for _, b := range names(args[1]) {
			s.cannotReach([]string{a, b})
			s.cannotReach([]string{b, a})
		}
	}
}

func (s *story) networkHeals([]string) {
	for i := range s.w.net.blocks {
		clear(s.w.net.blocks[i])
	}
	s.w.flushPipes()
}

func (s *story) linksCarry(args []string) { s.w.net.bandwidth = float64(s.number(args[0])) }

func (s *story) socketsTake(args []string) { s.w.net.socketRoom = s.number(args[0]) }

func (s *story) reachesAgain(args []string) {
	s.w.net.blocks[s.machine(args[0]).index][s.machine(args[1]).index] = 0
	s.w.flushPipes()
}

// nodesMeet ends a partition and makes its nodes dial at once. Otherwise each would first wait for
// its last dial to time out, and they would link at different times.
func (s *story) nodesMeet(args []string) {
	for _, a := range names(args[0]) {
		for _, b := range names(args[1]) {
			s.reachesAgain([]string{b, a})
			s.reachesAgain([]string{a, b})
			there, back := s.running(a).transport.slot(addr(b)), s.running(b).transport.slot(addr(a))
			if there == nil || back == nil {
				s.fail("%s and %s do not list each other", a, b)
			}
			there.dialing, back.dialing = nil, nil
			there.dial()
		}
	}
}

// linkBreaks resets a link. The frames in flight are lost.
func (s *story) linkBreaks(args []string) {
	e := s.w.linkOf(s.node(args[0]), s.node(args[1]))
	if e == nil {
		s.fail("%s has no link with %s", args[0], args[1])
	}
	e.out.dropInFlight()
	e.other.out.dropInFlight()
	e.reset()
}

func (s *story) acksAreLost(args []string) {
	stalled := 0
	if args[1] == "are lost" {
		stalled = 1
	}
	s.w.net.stalled[s.node(args[0]).index] = stalled
}

func (s *story) dialsFail(args []string) {
	s.w.plan.class = wild
	h := s.node(args[1])
	h.dialFault = 0
	if args[2] == "invalid" {
		h.dialFault = map[string]peer.Failure{"name": peer.Unresolved, "certificate": peer.Rejected}[args[0]]
	}
}
