package main

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// drainTimeout is how long requests in flight may take after the end of a slice.
const drainTimeout = 30 * time.Second

// loadConns is a set of connections for custom scripts, which load.Run does not support.
type loadConns []*load.Conn

// openConns opens the connections of a workload. The caller must close them even after an error.
func (s *service) openConns(ctx context.Context, w load.Workload, configOf func(i int) load.ConnConfig) (loadConns, error) {
	var opened loadConns
	for i := range w.Connections {
		socket, err := s.dial(ctx, w)
		if err != nil {
			return opened, fmt.Errorf("opening connection %d of %d: %w", i+1, w.Connections, err)
		}
		config := configOf(i)
		config.Slots, config.Lease, config.ReadGrant = w.InFlight, lease, s.readGrant
		conn, err := load.NewConn(socket, config)
		if err != nil {
			socket.Close()
			return opened, err
		}
		opened = append(opened, conn)
	}
	return opened, nil
}

func (conns loadConns) close() {
	for _, conn := range conns {
		conn.Conn().Close()
	}
}

// drive runs a script on each connection and measures the result. After d, or when ctx ends, it
// calls stop, which must make the scripts finish.
func (s *service) drive(ctx context.Context, conns loadConns, d time.Duration, stop func(), scriptOf func(i int) load.Script) (*sample, error) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	defer context.AfterFunc(ctx, stop)()
	return s.timed(func() (pairs int64, err error) {
		deadline, errs := time.Now().Add(d+drainTimeout), make([]error, len(conns))
		var running sync.WaitGroup
		for i, conn := range conns {
			_ = conn.Conn().SetDeadline(deadline)
			running.Go(func() { errs[i] = conn.Run(scriptOf(i)) })
		}
		running.Wait()
		for _, conn := range conns {
			pairs += conn.Units()
		}
		return pairs, cmp.Or(errs...)
	})
}

// keyCycle is a script in which each slot cycles through a number of keys.
type keyCycle struct {
	load.Pairs
	keys int
}

// Next selects the slot's next key before each acquire.
func (k *keyCycle) Next(conn *load.Conn, s *load.Slot) error {
	if s.Answered() != wire.OpAcquire {
		s.SetRound(int(conn.Units()) % k.keys)
	}
	return k.Pairs.Next(conn, s)
}
