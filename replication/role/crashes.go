package role

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

const (
	// crashMemory is how long a crash lengthens the failback delay.
	crashMemory = 10 * time.Minute
	// maxFailbackDelay caps the doubling of the failback delay.
	maxFailbackDelay = 5 * time.Minute
)

// Crashes counts how often a peer has crashed lately while it was active.
type Crashes struct {
	count int
	last  lockcore.Instant
}

// Record counts a crash.
func (c *Crashes) Record(now lockcore.Instant) {
	if c.last.Add(crashMemory) <= now {
		c.count = 0
	}
	c.count++
	c.last = now
}

// FailbackDelay doubles the configured delay for each recent crash.
func (c *Crashes) FailbackDelay(now lockcore.Instant, delay time.Duration) time.Duration {
	if c.count == 0 || c.last.Add(crashMemory) <= now {
		return delay
	}
	for range c.count {
		if delay >= maxFailbackDelay {
			break
		}
		delay = min(2*delay, maxFailbackDelay)
	}
	return delay
}
