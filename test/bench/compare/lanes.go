package main

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/caddylock/caddylock/caddymodule/load"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// drainTimeout is how long what is in flight may take once a load is over.
const drainTimeout = 30 * time.Second

// lanes are the connections of a load whose plans are none of those that load.Run has.
type lanes []*load.Lane

// openLanes opens the connections of a workload. Who calls it closes them, also if it failed.
func (s *service) openLanes(ctx context.Context, w load.Workload, configOf func(lane int) load.LaneConfig) (lanes, error) {
	var opened lanes
	for i := range w.Connections {
		conn, err := s.dial(ctx, w)
		if err != nil {
			return opened, fmt.Errorf("opening connection %d of %d: %w", i+1, w.Connections, err)
		}
		config := configOf(i)
		config.Slots, config.Lease, config.ReadGrant = w.InFlight, lease, s.readGrant
		lane, err := load.NewLane(conn, config)
		if err != nil {
			conn.Close()
			return opened, err
		}
		opened = append(opened, lane)
	}
	return opened, nil
}

func (l lanes) close() {
	for _, lane := range l {
		lane.Conn().Close()
	}
}

// drive has each lane carry out its plan, and measures that. After a time d, or if ctx ends,
// it calls stop; then the plans have to end.
func (s *service) drive(ctx context.Context, l lanes, d time.Duration, stop func(), planOf func(lane int) load.Plan) (*sample, error) {
	before, err := s.cpu()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	defer context.AfterFunc(ctx, stop)()
	begin := time.Now()
	if err := l.run(begin.Add(d+drainTimeout), planOf); err != nil {
		return nil, err
	}
	done := &sample{Result: load.Result{Elapsed: time.Since(begin)}}
	after, err := s.cpu()
	done.cpu = after - before
	for _, lane := range l {
		done.Pairs += lane.Units()
	}
	return done, err
}

func (l lanes) run(deadline time.Time, planOf func(lane int) load.Plan) error {
	errs := make([]error, len(l))
	var running sync.WaitGroup
	for i, lane := range l {
		_ = lane.Conn().SetDeadline(deadline)
		running.Go(func() { errs[i] = lane.Run(planOf(i)) })
	}
	running.Wait()
	return cmp.Or(errs...)
}

// turns is the plan of lanes whose slots acquire and release so many keys each, in turn.
type turns struct {
	load.Pairs
	keys int
}

// Next implements load.Plan.
func (t *turns) Next(l *load.Lane, s *load.Slot) error {
	if s.Answered() != wire.OpAcquire {
		s.SetRound(int(l.Units()) % t.keys)
	}
	return t.Pairs.Next(l, s)
}
