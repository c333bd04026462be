package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/bench/internal/procstat"
)

const (
	holders     = 8  // connections
	holderSlots = 64 // requests in flight on each
	// holdTimeout limits the time that a service gets to grant all the locks.
	holdTimeout = time.Minute
)

// memory measures the memory per held lock.
func (c *comparer) memory(ctx context.Context) error {
	if !c.begin("held") {
		return nil
	}
	t := newMarkdownTable(c.out, "Memory of held locks with 16-byte keys",
		"", "locks", "bytes of RSS each", "after a garbage collection")
	defer t.end()
	for _, k := range installed(caddylockKind, redisKind, etcdKind) {
		cells, err := c.memoryOf(ctx, k)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			cells = []string{c.failure(k, err)}
		}
		t.row(append([]string{k.name}, cells...)...)
	}
	return nil
}

func (c *comparer) memoryOf(ctx context.Context, k kind) (cells []string, err error) {
	s, err := c.start(ctx, k, setting{})
	defer s.close()
	if err != nil {
		return nil, err
	}
	// Warm up, so that pages touched by the first requests are not attributed to locks.
	if _, err := s.measure(ctx, load.Workload{Connections: holders, InFlight: 1}, c.slice/5); err != nil {
		return nil, err
	}
	pid := s.active().cmd.Process.Pid
	before, err := procstat.ResidentBytes(pid)
	if err != nil {
		return nil, err
	}
	locks, err := s.hold(ctx, c.locks)
	if err != nil {
		return nil, err
	}
	cells = []string{short(float64(locks)), "", ""}
	after, err := procstat.ResidentBytes(pid)
	cells[1] = short(float64(after-before) / float64(locks))
	if err != nil || !k.controllable {
		return cells, err
	}
	if err := s.active().control(ctx, returnMemory); err != nil {
		return nil, err
	}
	after, err = procstat.ResidentBytes(pid)
	cells[2] = short(float64(after-before) / float64(locks))
	return cells, err
}

// hold acquires up to the given number of locks within holdTimeout, and returns how many it got. It
// uses the keys of the highest connection numbers, which no other load uses.
func (s *service) hold(ctx context.Context, locks int) (held int64, err error) {
	opened, err := s.openConns(ctx, load.Workload{Connections: holders, InFlight: holderSlots}, func(i int) load.ConnConfig {
		return load.ConnConfig{Number: load.MaxConns - 1 - i}
	})
	defer opened.close()
	if err != nil {
		return 0, err
	}
	var left atomic.Int64
	left.Store(int64(locks))
	stop := func() { left.Store(0) }
	done, err := s.drive(ctx, opened, holdTimeout, stop, func(int) load.Script { return &hold{left: &left} })
	if err == nil && done.Pairs == 0 {
		err = errors.New("nothing is held")
	}
	if err != nil {
		return 0, err
	}
	return done.Pairs, nil
}

// holdAll is like hold, but fails unless it gets all the locks.
func (s *service) holdAll(ctx context.Context, locks int) error {
	held, err := s.hold(ctx, locks)
	if err == nil && held < int64(locks) {
		err = fmt.Errorf("timed out after %s with %d of %d locks", holdTimeout, held, locks)
	}
	return err
}

// hold is a script that acquires new keys and releases none.
type hold struct {
	left *atomic.Int64
	used [holderSlots]int
}

// Next acquires another key while any are left.
func (h *hold) Next(conn *load.Conn, s *load.Slot) error {
	if s.Answered() == wire.OpAcquire {
		conn.Count()
	}
	if h.left.Add(-1) >= 0 {
		s.SetRound(h.used[s.Index()])
		h.used[s.Index()]++
		conn.Acquire(s)
	}
	return nil
}
