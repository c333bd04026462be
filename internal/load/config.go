package load

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// DefaultLease is long enough for a slow network, and short enough that the locks of a killed run
// expire soon.
const DefaultLease = 30 * time.Second

// Config configures [Run].
type Config struct {
	// Dial opens a connection to the active node. It receives Run's context, so it must apply its
	// own timeout.
	Dial     func(ctx context.Context) (net.Conn, error)
	Workload Workload
	// Duration is how long new pairs are started. It must be positive. Connecting and finishing the
	// last pairs take extra time.
	Duration time.Duration
	// Lease is the lease of every acquire. It must be at least 1ms and allowed by the server. Zero
	// means DefaultLease.
	Lease time.Duration
	// ReadGrant is passed to every connection. See [ConnConfig.ReadGrant].
	ReadGrant func(text []byte) (token []byte, ok bool)
	// Progress, if set, is called about once a second on Run's goroutine. It must be quick, because
	// Run does not notice a cancelled context during the call.
	Progress func(Progress)
}

func (c *Config) check() error {
	if c.Dial == nil {
		return errors.New("no Dial function is set")
	}
	if c.Duration <= 0 {
		return fmt.Errorf("the duration must be above 0, not %s", c.Duration)
	}
	if c.Lease != 0 && c.Lease < time.Millisecond {
		return fmt.Errorf("the lease must be at least 1ms, not %s", c.Lease)
	}
	return c.Workload.check()
}
