package sim

// This file has the story steps for disks that hang or fill.

func (s *story) diskHangs(args []string) { s.node(args[0]).setHanging(args[1] == "hangs") }

func (s *story) diskIsFull(args []string) { s.node(args[0]).disk.setFull(args[1] == "is full") }

func (s *story) probeReadiness(args []string) {
	if ready := s.running(args[0]).node.Parts().State.Ready(); ready != (args[1] == "passes") {
		s.fail("%s is ready: %t", args[0], ready)
	}
}
