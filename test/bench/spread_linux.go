package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/test/replicas"
)

const (
	// spreadLease is short, so that a kill takes seconds, and still outlasts a failover.
	spreadLease = 6 * time.Second
	// manyReplicas share the greatest number of keys that a spread can have.
	manyReplicas = 100
	// spreadIdleTime covers several renewals of every lock, at the default lease.
	spreadIdleTime = 10 * time.Second
)

// spread measures how long the keys of a spread have no worker when its replicas or its servers change.
func (s *suite) spread() {
	if s.against != "" {
		return // Leases and intervals decide these times, not the server's speed.
	}
	t := s.table("A spread", "longest time without a worker, ms", "join", "planned leave", "`kill -9`",
		"keys moved by a handoff of the servers", "by `kill -9` of the active one")
	for _, c := range []struct{ name, driver string }{
		{"Go", "go"}, {"Python", "python"}, {"Python, asyncio", "python-asyncio"}, {"TypeScript", "typescript"}, {"Java", "java"},
	} {
		if !s.only.MatchString(c.name) {
			continue
		}
		cells, err := s.measureSpread(c.driver)
		if err != nil {
			s.fail(c.name, "a spread", err)
		}
		t.add(c.name, cells...)
	}
}

// driverCommand builds the conformance driver of a client.
func (s *suite) driverCommand(driver string) ([]string, error) {
	if driver == "go" {
		program := filepath.Join(s.dir, "conformance.test")
		_, err := output(s.ctx, s.root, "go", "test", "-c", "-o", program, "./test/conformance")
		return []string{program, "go-driver"}, err
	}

	folder, _, _ := strings.Cut(driver, "-")
	script := filepath.Join(s.root, "client", folder, "check.sh")
	if _, err := output(s.ctx, s.root, script, "tools"); err != nil {
		return nil, fmt.Errorf("%w, because its tools are missing: %w", errMissing, err)
	}
	printed, err := output(s.ctx, s.root, script, "driver")
	if err != nil {
		return nil, err
	}
	return replicas.Command(printed, driver)
}

// startReplicas starts processes that have not joined yet. They end with the service.
func (s *suite) startReplicas(u setup, group *replicas.Group, driver string, count int) (*service, []*replicas.Replica, error) {
	command, err := s.driverCommand(driver)
	if err != nil {
		return nil, nil, err
	}
	v, err := s.start(u)
	if err != nil {
		return nil, nil, err
	}
	group.Addrs, group.Interval = v.addrs, election.DefaultInterval
	v.closers = append(v.closers, group.Close)

	all := make([]*replicas.Replica, count)
	for i := range all {
		all[i], err = group.Start(fmt.Sprint(driver, " ", i), command)
		if err != nil {
			return nil, nil, err
		}
	}
	return v, all, nil
}

// measureSpread returns the cells of one language. Three replicas stay, and a fourth comes and goes.
func (s *suite) measureSpread(driver string) (cells []string, err error) {
	defer s.stopServices()
	cluster := setup{name: "a spread", product: caddylock, replication: "quorum", options: []string{"failback_delay 1s"}}
	group := &replicas.Group{Keys: 16, Lease: spreadLease}
	v, all, err := s.startReplicas(cluster, group, driver, 4)
	if err != nil {
		return nil, err
	}

	// settle keeps the first error. Its pause lets each event meet the polls and renewals in another phase.
	settle := func(eventErr error) (change replicas.Change) {
		if err = cmp.Or(err, eventErr); err == nil {
			change, err = group.Settle(s.ctx)
			sleep(s.ctx, time.Duration(s.order.Int64N(int64(group.Interval))))
		}
		return change
	}
	for _, r := range all[1:] {
		r.Join()
	}
	settle(nil)

	var join, leave time.Duration
	for range s.fewRounds() {
		all[0].Join()
		join = max(join, settle(nil).LongestGap)
		leave = max(leave, settle(all[0].Leave()).LongestGap)
	}
	all[0].Join()
	settle(nil)
	all[0].Kill()
	for _, gap := range []time.Duration{join, leave, settle(nil).LongestGap} {
		cells = append(cells, short(float64(gap.Milliseconds())))
	}

	// A lock that a takeover has harmed is lost within its lease.
	for _, takeOver := range []event{s.restartUntilActive, killActive} {
		takeoverErr := takeOver(s.ctx, v)
		sleep(s.ctx, group.Lease+2*group.Interval)
		cells = append(cells, strconv.Itoa(settle(takeoverErr).Moves))
	}
	if err != nil {
		return nil, err
	}
	return cells, nil
}

// restartUntilActive restarts the active node, and waits until its successor has handed the role back.
func (s *suite) restartUntilActive(ctx context.Context, v *service) error {
	restarted, _, err := restartActive(s, v)
	if err != nil {
		return err
	}
	return restarted.await(ctx, func(context.Context) error {
		if v.trouble()[restarted].takeovers == 0 {
			return errors.New("the restarted node is not active again")
		}
		return nil
	})
}

// largeSpread measures the greatest spread on many replicas in Go, with the default options.
func (s *suite) largeSpread() {
	if s.against != "" {
		return
	}
	name := fmt.Sprintf("%d keys on %d replicas", client.MaxMembers, manyReplicas)
	cells, err := s.measureLargeSpread()
	if err != nil {
		s.fail(name, "a spread", err)
	}
	s.table("A large spread", "", "all join at once: even after, s", "longest time without a worker, ms",
		"idle: ms of the server's CPU a second").add(name, cells...)
}

func (s *suite) measureLargeSpread() (cells []string, err error) {
	group := &replicas.Group{Keys: client.MaxMembers, Lease: client.DefaultLease}
	v, all, err := s.startReplicas(lockServer("a large spread"), group, "go", manyReplicas)
	if err != nil {
		return nil, err
	}

	began := time.Now()
	for _, r := range all {
		r.Join()
	}
	burst, err := group.Settle(s.ctx)
	if err != nil {
		return nil, err
	}

	sleep(s.ctx, 2*group.Interval)
	before, beforeErr := v.cpuTime()
	sleep(s.ctx, spreadIdleTime)
	after, afterErr := v.cpuTime()
	// The loads can be even before each replica has its own share, so keys may have moved once more.
	late, err := group.Settle(s.ctx)
	if err := errors.Join(beforeErr, afterErr, err); err != nil {
		return nil, err
	}
	return []string{
		short(max(burst.Finished.Sub(began), late.Finished.Sub(began)).Seconds()),
		short(float64(max(burst.LongestGap, late.LongestGap).Milliseconds())),
		short(1000 * (after - before).Seconds() / spreadIdleTime.Seconds()),
	}, nil
}
