package priority

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
)

// outageMemory is how long an outage lengthens the tolerance for the next one.
const outageMemory = 10 * time.Minute

// selfCheck records whether clients can reach this node at one address. A listener can fail while the
// process lives, and such a node must not stay active.
type selfCheck struct {
	addr string
	// lastOK is zero until the address has worked. A node may be unable to dial its own address.
	lastOK  time.Time
	failing bool

	outages    int
	lastOutage time.Time
}

func (s *selfCheck) recentOutages() int {
	if time.Since(s.lastOutage) > outageMemory {
		return 0
	}
	return s.outages
}

// tolerance returns how long the address may fail. It doubles with each recent outage, up to 32
// times, so that overloaded nodes do not pass the active role around for ever.
func (s *selfCheck) tolerance(timeout time.Duration) time.Duration {
	return timeout << min(s.recentOutages(), 5)
}

// runSelfCheck pings the node's own address until the node stops.
func (c *Controller) runSelfCheck() {
	var s selfCheck
	for {
		select {
		case <-c.Env.Context.Done():
			return
		case <-time.After(c.Env.Options().FailureTimeout / 2):
		}
		c.Mu.Lock()
		cfg := c.config
		c.Mu.Unlock()
		if cfg.Advertise != s.addr {
			s = selfCheck{addr: cfg.Advertise}
			c.setReachable(true)
		}
		if s.addr != "" {
			c.checkSelf(&s, &cfg)
		}
	}
}

func (c *Controller) checkSelf(s *selfCheck, cfg *config.Cluster) {
	timeout, turnedAway := c.Env.Options().FailureTimeout, c.TurnedAway()
	switch err := ping(c.Env.Context, cfg, timeout/2); {
	case err == nil:
		s.lastOK, s.failing = time.Now(), false
		c.setReachable(true)
	case s.lastOK.IsZero(), c.Env.Stopped():
	case c.TurnedAway() != turnedAway:
		s.lastOK = time.Now() // The node is only full, as its successor would be a moment later.
	case time.Since(s.lastOK) > s.tolerance(timeout):
		if !s.failing {
			s.failing, s.outages, s.lastOutage = true, s.recentOutages()+1, time.Now()
			c.Env.Log().Warn("this node does not answer at its own address", zap.String("event", "own-address-silent"), zap.Error(err))
		}
		c.setReachable(false)
	}
}

func (c *Controller) setReachable(reachable bool) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.fitness.Reachable = reachable
	c.step(c.fitness)
}

func ping(ctx context.Context, cfg *config.Cluster, timeout time.Duration) (err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var conn net.Conn
	if cfg.Dial != nil {
		conn, err = cfg.Dial(ctx, cfg.Advertise)
	} else {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", cfg.Advertise)
	}
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	const line = "P\n"
	if _, err := io.WriteString(conn, line); err != nil {
		return err
	}
	reply := make([]byte, len(line))
	if _, err := io.ReadFull(conn, reply); err != nil {
		return err
	}
	if string(reply) != line {
		return fmt.Errorf("unexpected reply to ping: got %q, want %q", reply, line)
	}
	return nil
}
