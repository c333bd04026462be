// Package selfcheck tests whether clients can reach this node. A listener can fail while the process
// lives, and such a node must not stay active.
package selfcheck

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// outageMemory is how long an outage lengthens the tolerance for the next one.
const outageMemory = 10 * time.Minute

// Node is the node to check.
type Node struct {
	Env *env.Env
	// Config returns the current configuration.
	Config func() config.Cluster
	// TurnedAway counts the connections that were evicted or rejected because of a limit.
	TurnedAway func() uint64
	// SetReachable receives the results.
	SetReachable func(reachable bool)
}

// selfCheck is the record of one address.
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

// Run pings the node's own address until the node stops.
func (n Node) Run() {
	var s selfCheck
	for {
		select {
		case <-n.Env.Context.Done():
			return
		case <-time.After(n.Env.Options().FailureTimeout / 2):
		}
		cfg := n.Config()
		if cfg.Advertise != s.addr {
			s = selfCheck{addr: cfg.Advertise}
			n.SetReachable(true)
		}
		if s.addr != "" {
			n.check(&s, &cfg)
		}
	}
}

func (n Node) check(s *selfCheck, cfg *config.Cluster) {
	timeout, turnedAway := n.Env.Options().FailureTimeout, n.TurnedAway()
	switch err := ping(n.Env.Context, cfg, timeout/2); {
	case err == nil:
		s.lastOK, s.failing = time.Now(), false
		n.SetReachable(true)
	case s.lastOK.IsZero(), n.Env.Stopped():
	case n.TurnedAway() != turnedAway:
		s.lastOK = time.Now() // The node is only full, as its successor would be a moment later.
	case time.Since(s.lastOK) > s.tolerance(timeout):
		if !s.failing {
			s.failing, s.outages, s.lastOutage = true, s.recentOutages()+1, time.Now()
			n.Env.Log().Warn("this node does not answer at its own address", zap.String("event", "own-address-silent"), zap.Error(err))
		}
		n.SetReachable(false)
	}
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
