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

// crashes counts how often a peer has crashed lately while it was active.
type crashes struct {
	count int
	last  lockcore.Instant
}

// record counts a crash.
func (c *crashes) record(now lockcore.Instant) {
	if c.last.Add(crashMemory) <= now {
		c.count = 0
	}
	c.count++
	c.last = now
}

// failbackDelay doubles the configured delay for each recent crash.
func (c *crashes) failbackDelay(now lockcore.Instant, delay time.Duration) time.Duration {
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
