// Package selfcheck finds out whether clients can reach this node. A listener can fail or a certificate
// expire while the process and its links live on, and such a node must not stay active.
package selfcheck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// outageMemory is how long an outage lengthens the tolerance for the next one.
const outageMemory = 10 * time.Minute

// Check is one node's self-check. The engines ask it at every tick. Its methods may be called concurrently.
type Check struct {
	env      *env.Env
	arrivals func() Arrivals
	config   atomic.Pointer[config.Cluster]
	profile  atomic.Pointer[Profile]
	failing  atomic.Bool
}

// Arrivals counts what has happened to new connections. It tells a busy node from an unreachable one.
type Arrivals struct {
	// TurnedAway counts the connections that were evicted or rejected because of a limit.
	TurnedAway uint64
	// AdmittedLate counts the connections that got in after they had waited behind other handshakes. If others
	// get in at once, then no rush explains a slow ping.
	AdmittedLate uint64
}

// New returns a check that needs Configure.
func New(e *env.Env, arrivals func() Arrivals) *Check {
	s := &Check{env: e, arrivals: arrivals}
	s.SetCertificates(nil)
	return s
}

// Configure applies a configuration. Call it at every reload.
func (s *Check) Configure(cfg config.Cluster) { s.config.Store(&cfg) }

// Reachable reports whether clients can reach this node, as far as it knows.
func (s *Check) Reachable() bool {
	expired := func(c Certificate) bool { return c.Served && s.env.Wall().After(c.Until) }
	return !s.failing.Load() && !slices.ContainsFunc(s.Profile().Certificates, expired)
}

// pings is the record of the pings to one address.
type pings struct {
	addr string
	// lastOK is zero until the address has worked. A node may be unable to dial its own address.
	lastOK time.Time

	outages    int
	lastOutage time.Time
}

func (p *pings) recentOutages() int {
	if time.Since(p.lastOutage) > outageMemory {
		return 0
	}
	return p.outages
}

// tolerance returns how long the address may fail. It doubles with each recent outage, up to 32
// times, so that overloaded nodes do not pass the active role around for ever.
func (p *pings) tolerance(timeout time.Duration) time.Duration {
	return timeout << min(p.recentOutages(), 5)
}

// Run pings the node's own address while it has peers, until the node stops.
func (s *Check) Run() {
	var p pings
	for {
		select {
		case <-s.env.Context.Done():
			return
		case <-time.After(s.env.Options().FailureTimeout / 2):
		}

		cfg := s.config.Load()
		hasPeers := len(cfg.Peers) > 1
		if cfg.Advertise != p.addr || !hasPeers {
			p = pings{addr: cfg.Advertise}
			s.failing.Store(false)
		}
		if hasPeers {
			s.check(&p, cfg)
		}
	}
}

func (s *Check) check(p *pings, cfg *config.Cluster) {
	timeout, before := s.env.Options().FailureTimeout, s.arrivals()
	err := ping(s.env.Context, cfg, timeout/2)
	after := s.arrivals()
	switch {
	case err == nil:
		p.lastOK = time.Now()
		s.failing.Store(false)
	case p.lastOK.IsZero(), s.env.Stopped():
	case after.TurnedAway != before.TurnedAway:
		p.lastOK = time.Now() // The node is only full, as its successor would be a moment later.
	case timedOut(err) && after.AdmittedLate != before.AdmittedLate:
		// The ping has waited in a rush, which would follow the node's role to its successor. A closed listener or
		// a bad certificate causes another error, or lets no client in.
		p.lastOK = time.Now()
	case resolverFailed(err):
		// Open connections still work, and the successor's name would not resolve either. A node that
		// had failed before stays so until a ping succeeds.
		p.lastOK = time.Now()
	case time.Since(p.lastOK) > p.tolerance(timeout) && !s.failing.Load():
		p.outages, p.lastOutage = p.recentOutages()+1, time.Now()
		s.env.Log().Warn("this node does not answer at its own address", zap.String("event", "own-address-silent"), zap.Error(err))
		s.failing.Store(true)
	}
}

func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// resolverFailed reports whether a lookup ended without saying whether the name exists.
func resolverFailed(err error) bool {
	lookup, ok := errors.AsType[*net.DNSError](err)
	return ok && !lookup.IsNotFound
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
