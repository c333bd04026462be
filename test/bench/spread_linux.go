package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/test/replicas"
)

const (
	// spreadLease is short, so that a kill takes seconds.
	spreadLease = 6 * time.Second
	// spreadKeys is the size of an ordinary spread.
	spreadKeys = 16
	// manyReplicas share the greatest number of keys that a spread can have.
	manyReplicas = 100
	// restTurn covers two renewals of every lock, at the default lease.
	restTurn = 5 * time.Second
)

// A language is a client with its conformance driver.
type language struct {
	name, driver string
	command      []string
}

// languages builds the drivers that -only selects.
func (s *suite) languages() (built []language) {
	for _, l := range []language{
		{name: "Go", driver: "go"}, {name: "Python", driver: "python"}, {name: "Python, asyncio", driver: "python-asyncio"},
		{name: "TypeScript", driver: "typescript"}, {name: "Java", driver: "java"},
	} {
		if !s.only.MatchString(l.name) {
			continue
		}
		var err error
		l.command, err = s.driverCommand(l.driver)
		if err != nil {
			s.fail(l.name, "a spread", err)
			continue
		}
		built = append(built, l)
	}
	return built
}

// spread measures how long the keys of a spread have no worker when its replicas change.
func (s *suite) spread() {
	if s.against != "" {
		return // Leases and intervals decide these times, not the server's speed.
	}
	t := s.table("A spread", "longest time without a worker, ms", "join", "planned leave", "`kill -9`, with a lease of 6 s")
	for _, l := range s.languages() {
		cells, err := s.measureSpread(l)
		if err != nil {
			s.fail(l.name, "a spread", err)
		}
		t.add(l.name, cells...)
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

// newGroup returns a spread with the default options. Its processes end with the service.
func (v *service) newGroup(name string, keys int) *replicas.Group {
	group := &replicas.Group{Name: name, Addrs: v.addrs, Keys: keys, Lease: client.DefaultLease, Interval: election.DefaultInterval}
	v.closers = append(v.closers, group.Close)
	return group
}

// start starts processes that have not joined yet.
func (l language) start(group *replicas.Group, count int) (all []*replicas.Replica, err error) {
	all = make([]*replicas.Replica, count)
	for i := range all {
		all[i], err = group.Start(fmt.Sprint(l.driver, " ", i), l.command)
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// spreadCluster takes the role back soon after a restart.
var spreadCluster = setup{name: "a spread", product: caddylock, replication: "quorum", options: []string{"failback_delay 1s"}}

// measureSpread returns the cells of one language. Three replicas stay, and a fourth comes and goes.
func (s *suite) measureSpread(l language) (cells []string, err error) {
	defer s.stopServices()
	v, err := s.start(spreadCluster)
	if err != nil {
		return nil, err
	}
	group := v.newGroup("outbox", spreadKeys)
	group.Lease = spreadLease
	all, err := l.start(group, 4)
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
	if err != nil {
		return nil, err
	}
	return cells, nil
}

// largeSpread measures the greatest spread on many replicas in Go, with the default options. Each turn has new
// processes, because the phases of their polls decide how often the server wakes.
func (s *suite) largeSpread() {
	name := fmt.Sprintf("%d keys on %d replicas", client.MaxMembers, manyReplicas)
	command, err := s.driverCommand("go")
	if err != nil {
		s.fail(name, "a spread", err)
		return
	}

	e := s.freshEntrant(lockServer(name), s.fewRounds(), func(v *service) (sample, error) {
		return s.measureLargeSpread(v, language{driver: "go", command: command})
	})
	s.alternate("at rest", e)
	s.table("A large spread", "", "all join at once: even after, s", "longest time without a worker, ms", "at rest: % of a core for the server").
		add(name, short(e.median(evenAfter)), short(e.median(longestGap)), short(e.median(corePct)))
}

// No run fails for these figures, because the replicas' processes decide them.
const (
	evenAfter  metric = "s until the loads are even"
	longestGap metric = "ms without a worker"
)

func (s *suite) measureLargeSpread(v *service, l language) (sample, error) {
	group := v.newGroup("outbox", client.MaxMembers)
	all, err := l.start(group, manyReplicas)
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
	percent, err := idlePercent(s.ctx, v.cpuTime, restTurn, 1)
	if err != nil {
		return nil, err
	}
	// The loads can be even before each replica has its own share, so keys may have moved once more.
	late, err := group.Settle(s.ctx)
	return sample{
		evenAfter:  max(burst.Finished.Sub(began), late.Finished.Sub(began)).Seconds(),
		longestGap: float64(max(burst.LongestGap, late.LongestGap).Milliseconds()),
		corePct:    percent,
	}, err
}
