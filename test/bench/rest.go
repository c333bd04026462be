package main

import "time"

const (
	// restStep is no shorter than the kernel's tick, at which it updates the CPU time of a running thread.
	restStep = 10 * time.Millisecond
	// maxRest ends the wait for a service that other clients keep busy.
	maxRest = 25 * restStep
)

// awaitRest waits until a service uses less than a quarter of a core. Full load can leave it work,
// such as queued lines of the audit trail, which would slow the entrant that has the next turn.
func awaitRest(cpuTime func() (time.Duration, error)) error {
	before, err := cpuTime()
	if err != nil {
		return err
	}
	for range maxRest / restStep {
		time.Sleep(restStep)
		after, err := cpuTime()
		if err != nil || after-before < restStep/4 {
			return err
		}
		before = after
	}
	return nil
}
