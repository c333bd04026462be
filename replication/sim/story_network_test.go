package sim

import "strconv"

// The steps of a story that are about the network.

// machine returns that of a node or of a caller.
func (s *story) machine(name string) *machine {
	if h := s.w.hostAt(addr(name)); h != nil {
		return &h.machine
	}
	return &s.caller(name).machine
}

// cannotHear holds up what the second one sends.
func (s *story) cannotHear(args []string) {
	s.w.plan.class = wild
	s.w.setCut(s.machine(args[1]), s.machine(args[0]), true)
}

func (s *story) cannotHearEachOther(args []string) {
	for _, a := range names(args[0]) {
		for _, b := range names(args[1]) {
			s.cannotHear([]string{a, b})
			s.cannotHear([]string{b, a})
		}
	}
}

func (s *story) everybodyHears([]string) {
	for i := range s.w.net.cut {
		clear(s.w.net.cut[i])
	}
	s.w.flushPipes()
}

func (s *story) linksCarry(args []string) {
	bandwidth, err := strconv.ParseFloat(args[0], 64)
	if err != nil {
		s.fail("%v", err)
	}
	s.w.net.bandwidth = bandwidth
}

func (s *story) hearsAgain(args []string) {
	s.w.net.cut[s.machine(args[1]).index][s.machine(args[0]).index] = 0
	s.w.flushPipes()
}

// nodesMeet ends a partition and has its nodes dial at once. Otherwise each would first wait for
// its last dial to time out, and they would meet at different times.
func (s *story) nodesMeet(args []string) {
	for _, a := range names(args[0]) {
		for _, b := range names(args[1]) {
			s.hearsAgain([]string{a, b})
			s.hearsAgain([]string{b, a})
			there, back := s.running(a).transport.slot(addr(b)), s.running(b).transport.slot(addr(a))
			if there == nil || back == nil {
				s.fail("%s and %s do not list each other", a, b)
			}
			there.dialling, back.dialling = nil, nil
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
	e.out.lose()
	e.other.out.lose()
	e.sever()
}

func (s *story) acksAreLost(args []string) {
	stalled := 0
	if args[1] == "are lost" {
		stalled = 1
	}
	s.w.net.stalled[s.node(args[0]).index] = stalled
}
