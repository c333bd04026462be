package bench

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/test/bench/internal/echo"
)

const (
	// lease is longer than any benchmark.
	lease = time.Hour
	// drainTimeout is how long requests in flight may take after the end of a slice.
	drainTimeout = 30 * time.Second
)

// generator is a set of connections that put load on one server.
type generator struct {
	b      *testing.B
	target *process
	conns  []*load.Conn
}

// sample is the result of one run of a generator.
type sample struct {
	units        int64 // pairs, handovers or keys
	fewest, most int64 // units per connection
	elapsed      time.Duration
	cpu          time.Duration  // of the server
	latency      load.Histogram // of single requests
	gaps         load.Histogram // from a release to the next grant, if contended
}

func (s *sample) rate() float64 { return float64(s.units) / s.elapsed.Seconds() }

// cpuPerUnit returns microseconds of server CPU time per unit.
func (s *sample) cpuPerUnit() float64 { return s.cpu.Seconds() * 1e6 / float64(s.units) }

// openGenerator opens connections with inFlight requests on each. Every request has its own key.
// The connections are closed at the end of the benchmark at the latest.
func openGenerator(b *testing.B, target *process, connections, inFlight int) *generator {
	b.Helper()
	return open(b, target, connections, func(i int) load.ConnConfig {
		return load.ConnConfig{Number: i, Slots: inFlight, Lease: lease}
	})
}

func open(b *testing.B, target *process, connections int, configOf func(i int) load.ConnConfig) *generator {
	b.Helper()
	g := &generator{b: b, target: target}
	b.Cleanup(g.close)
	for i := range connections {
		conn, err := dialLoad(target, configOf(i))
		if err != nil {
			b.Fatalf("opening connection %d to the %s: %v", i, target.role, err)
		}
		g.conns = append(g.conns, conn)
	}
	return g
}

func dialLoad(target *process, config load.ConnConfig) (*load.Conn, error) {
	if target.role == roleEcho {
		config.ReadGrant = echo.ReadGrant(lease)
	}
	conn, err := load.Dial(context.Background(), "tcp", target.addr, nil)
	if err != nil {
		return nil, err
	}
	return load.NewConn(conn, config)
}

func (g *generator) close() {
	for _, conn := range g.conns {
		conn.Conn().Close()
	}
}

// start starts a script on every connection. The scripts must finish, or be stopped by the caller,
// within limit. wait waits for them and returns the result.
func (g *generator) start(limit time.Duration, scriptOf func(i int) load.Script) (wait func() *sample) {
	before, start := cpuTime(g.b, g.target.pid()), time.Now()
	errs := make([]error, len(g.conns))
	var running sync.WaitGroup
	for i, conn := range g.conns {
		_ = conn.Conn().SetDeadline(start.Add(limit))
		running.Go(func() { errs[i] = conn.Run(scriptOf(i)) })
	}
	return func() *sample {
		running.Wait()
		if err := errors.Join(errs...); err != nil {
			g.b.Fatalf("load on the %s: %v", g.target.role, err)
		}
		s := &sample{elapsed: time.Since(start), cpu: cpuTime(g.b, g.target.pid()) - before, fewest: g.conns[0].Units()}
		for _, conn := range g.conns {
			units := conn.Units()
			s.units += units
			s.fewest, s.most = min(s.fewest, units), max(s.most, units)
			s.latency.Merge(conn.Latency())
		}
		if s.units == 0 {
			g.b.Fatalf("load on the %s: nothing was done in %s", g.target.role, s.elapsed)
		}
		return s
	}
}

// run is like start, but waits for the result.
func (g *generator) run(limit time.Duration, scriptOf func(i int) load.Script) *sample {
	return g.start(limit, scriptOf)()
}

// runPairs acquires and releases free keys for d.
func (g *generator) runPairs(d time.Duration) *sample {
	var p load.Pairs
	timer := time.AfterFunc(d, p.Stop)
	defer timer.Stop()
	return g.run(d+drainTimeout, func(int) load.Script { return &p })
}
