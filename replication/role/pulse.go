package role

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Pulse is a reading of both clocks. Each engine keeps the pulse of its last tick, to detect a pause.
type Pulse struct {
	Now  lockcore.Instant
	Wall time.Time
}

// PausedSince reports whether the process stood still for over half the failure timeout since the
// last tick, and logs that for the node self. It also checks the wall clock, because the monotonic
// clock stands still while a host is suspended.
func (p Pulse) PausedSince(last Pulse, timeout time.Duration, log Logger, self string) bool {
	stopped, moved := p.Now.Since(last.Now), p.Wall.Round(0).Sub(last.Wall.Round(0))
	if max(stopped, moved.Abs()) <= timeout/2 {
		return false
	}

	if stopped > timeout/2 {
		log.note(true, "paused", "this node was paused", self, fmt.Sprintf("for %s", stopped.Round(time.Millisecond)))
	} else {
		log.note(true, "clock-jumped", "this machine was suspended, or its clock was set", self,
			fmt.Sprintf("the clock moved by %s in %s", moved.Round(time.Millisecond), stopped.Round(time.Millisecond)))
	}
	return true
}
