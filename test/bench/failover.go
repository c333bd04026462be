package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// enoughPairs is the number of pairs that shows that a caller is being served.
	enoughPairs = 20
	// callTimeout is how long a peer's caller waits for a reply before it tries again. etcd can drop a
	// request while its leader changes, and reports that only after seven seconds.
	callTimeout = time.Second
)

// An event makes another node of a service active, and returns when the old one has stopped serving.
type event func(context.Context, *service) error

func killActive(_ context.Context, v *service) error {
	v.active().kill()
	return nil
}

func stopActive(ctx context.Context, v *service) error {
	if err := v.active().Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-v.active().Exited():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for the active node to exit: %w", context.Cause(ctx))
	}
}

// freezeActive looks to the others like a machine that has vanished.
func freezeActive(_ context.Context, v *service) error { return v.active().freeze() }

// failover measures how long callers wait when the active node of three changes.
func (s *suite) failover() {
	clusters := []struct {
		setup
		library library
		// events has one for each column. The peers skip the last, because their clients' timeouts
		// would decide it.
		events []event
	}{
		{setup{name: "`replication async`", product: caddylock, replication: "async"}, caddylockClient, []event{killActive, stopActive, freezeActive}},
		{setup{name: "Redis Sentinel", product: sentinel, replication: "async"}, withCallTimeout(sentinelClient), []event{killActive, sentinelHandoff}},
		{setup{name: "`replication quorum`", product: caddylock, replication: "quorum"}, caddylockClient, []event{killActive, stopActive, freezeActive}},
		{setup{name: "etcd", product: etcd, replication: "quorum"}, withCallTimeout(etcdMutexes), []event{killActive, stopActive}},
	}
	columns := []string{"`kill -9`", "handoff", "frozen"}
	cells := make([][]string, len(clusters))
	for column, what := range columns {
		var entrants []*entrant
		rowOf := map[*entrant]int{}
		for i, c := range clusters {
			if column >= len(c.events) {
				continue
			}
			rounds := s.fewRounds()
			if what == "frozen" {
				rounds = 1 // It takes seconds, and failure_timeout decides it.
			}
			e := s.freshEntrant(c.setup, rounds, func(v *service) (sample, error) { return s.outage(v, c.library, c.events[column]) })
			entrants, rowOf[e] = append(entrants, e), i
		}
		s.alternate(what, entrants...)
		for _, e := range entrants {
			cells[rowOf[e]] = append(cells[rowOf[e]], short(e.median(waitMillis)))
		}
	}
	t := s.table("Failover", append([]string{"longest wait of a caller, ms"}, columns...)...)
	for i, c := range clusters {
		t.add(c.name, cells[i]...)
	}
}

// withCallTimeout makes each acquire and each release of a library fail after callTimeout.
func withCallTimeout(open library) library {
	return func(v *service) (lockFunc, error) {
		acquire, err := open(v)
		return func(ctx context.Context, key string) (heldLock, error) {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			lock, err := acquire(ctx, key)
			return timedLock{lock}, err
		}, err
	}
}

// A timedLock gives up its release after callTimeout.
type timedLock struct{ heldLock }

func (l timedLock) Release(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return l.heldLock.Release(ctx)
}

// outage returns the longest time that one of a client's busy callers went without a pair.
func (s *suite) outage(v *service, open library, disrupt event) (sample, error) {
	ctx, cancel := context.WithTimeout(s.ctx, 2*patience)
	defer cancel()
	lock, err := open(v)
	if err != nil {
		return nil, err
	}
	// Use each key once, because a key whose release is lost stays locked until its lease ends.
	var serial atomic.Int64
	meter := startGapMeter(ctx, func(ctx context.Context, key string) error {
		return lock.pair(ctx, fmt.Sprintf("%s/%d", key, serial.Add(1)))
	})
	defer meter.stop()
	sleep(ctx, s.slice) // This keeps the start of the processes out of the measurement.
	if err := meter.await(ctx, enoughPairs, patience); err != nil {
		return nil, err
	}
	meter.longestGap()
	if err := disrupt(ctx, v); err != nil {
		return nil, err
	}
	err = meter.await(ctx, enoughPairs, patience)
	return sample{waitMillis: float64(meter.longestGap()) / float64(time.Millisecond)}, err
}
