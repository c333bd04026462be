package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/test/replicas"
)

// crashTurns is the length of a crash loop in turns. That is 300 seconds by default.
const crashTurns = 1500

// A trio is a spread with the default options on three replicas. The first has the greatest share.
type trio struct {
	*replicas.Group
	language
	all []*replicas.Replica
}

// sickSpread measures what crashes, hung work and takeovers cost a spread. The cases mostly wait, so all run at once.
func (s *suite) sickSpread() {
	if s.against != "" {
		return // Leases and intervals decide these figures too.
	}
	languages := s.languages()
	node, nodeErr := s.start(lockServer("a sick spread"))
	cluster, clusterErr := s.start(spreadCluster)
	if err := cmp.Or(nodeErr, clusterErr); err != nil {
		s.fail("the servers", "a sick spread", err)
		return
	}

	cases := []struct {
		column  string
		measure func(*trio) (time.Duration, error)
	}{
		{"a crash every 4 s: sum over all keys", func(t *trio) (time.Duration, error) { return s.crashLoop(t, 4*time.Second) }},
		{"every 20 s", func(t *trio) (time.Duration, error) { return s.crashLoop(t, 20*time.Second) }},
		{"a key is taken from hung work", s.hungWork},
	}
	type result struct {
		unserved time.Duration
		err      error
	}
	results := make([][]result, len(languages))
	var running sync.WaitGroup
	for i, l := range languages {
		results[i] = make([]result, len(cases))
		for j, c := range cases {
			t, r := &trio{Group: node.newGroup(fmt.Sprint(l.driver, j), spreadKeys), language: l}, &results[i][j]
			running.Go(func() { r.unserved, r.err = c.measure(t) })
		}
	}
	if err := s.spreadTakeovers(cluster, languages); err != nil {
		s.fail("takeovers", "a spread", err)
	}
	running.Wait()

	table := s.table("A sick replica", "time without a worker, s", cases[0].column, cases[1].column, cases[2].column)
	for i, l := range languages {
		cells := make([]string, len(cases))
		for j, r := range results[i] {
			if r.err != nil {
				s.fail(l.name, cases[j].column, r.err)
				continue
			}
			cells[j] = short(r.unserved.Seconds())
		}
		table.add(l.name, cells...)
	}
}

// join starts the replicas, and lets one join after the other. The last one never has to give up a key, so its work can hang.
func (t *trio) join(ctx context.Context, lastHangs bool) (err error) {
	t.all, err = t.start(t.Group, 3)
	if err != nil {
		return err
	}
	t.all[2].Hangs = lastHangs
	for _, r := range t.all {
		r.Join()
		if _, err := t.Settle(ctx); err != nil {
			return err
		}
	}
	// Events then meet the polls and renewals in any phase, and no connection is new.
	sleep(ctx, 5*t.Interval+rand.N(5*t.Interval))
	return nil
}

// crashLoop kills and restarts the first replica in each period. It returns the keys' total time without a worker.
func (s *suite) crashLoop(t *trio, period time.Duration) (time.Duration, error) {
	if err := t.join(s.ctx, false); err != nil {
		return 0, err
	}

	sick, began := t.all[0], time.Now()
	end := began.Add(crashTurns * s.slice)
	for crash := began; time.Now().Before(end) && s.ctx.Err() == nil; {
		sick.Kill()
		restarted, err := t.start(t.Group, 1)
		if err != nil {
			return 0, err
		}
		sick = restarted[0]
		sick.Join()

		// Even after a slow start the replica lives long enough to take keys, if the server lets it.
		crash = crash.Add(period)
		sleep(s.ctx, max(min(time.Until(crash), time.Until(end)), t.Interval))
	}

	unserved := t.Unserved(began)
	_, err := t.AwaitServed(s.ctx)
	return unserved, err
}

// hungWork takes keys from work that hangs. It returns the longest time from the holder's noticing to the next worker.
func (s *suite) hungWork(t *trio) (longest time.Duration, err error) {
	if err := t.join(s.ctx, true); err != nil {
		return 0, err
	}

	sick := t.all[2]
	for range s.fewRounds() {
		key, token := sick.AnyWork()
		release := fmt.Sprintf("R %d %s\n", token, key)
		if reply, err := askOnce(t.Addrs[0], release); reply != release {
			return 0, errors.Join(fmt.Errorf("got %q for the release %q", reply, release), err)
		}
		change, err := t.AwaitSuccessor(s.ctx, token)
		if err != nil {
			return 0, err
		}
		longest = max(longest, change.LongestGap)

		if err := sick.EndWork(key); err != nil {
			return 0, err
		}
		if _, err := t.Settle(s.ctx); err != nil {
			return 0, err
		}
		sleep(s.ctx, 2*t.Interval+rand.N(t.Interval))
	}
	return longest, nil
}

// spreadTakeovers disturbs a cluster that serves a group in each language.
func (s *suite) spreadTakeovers(v *service, languages []language) error {
	trios, errs := make([]*trio, len(languages)), make([]error, len(languages))
	var joining sync.WaitGroup
	for i, l := range languages {
		trios[i] = &trio{Group: v.newGroup(l.driver, spreadKeys), language: l}
		joining.Go(func() { errs[i] = trios[i].join(s.ctx, false) })
	}
	joining.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}

	cells := make([][]string, len(trios))
	for _, disturb := range []event{s.restartUntilActive, restartAll, killActive} {
		stopWatch := watchGrowth(s.ctx, trios)
		err := disturb(s.ctx, v)
		// A lock that the event has harmed is lost within its lease.
		sleep(s.ctx, client.DefaultLease+2*election.DefaultInterval)
		growths := stopWatch()
		if err != nil {
			return err
		}

		for i, t := range trios {
			change, err := t.Settle(s.ctx)
			if err != nil {
				return err
			}
			cells[i] = append(cells[i], fmt.Sprintf("%d, %d, %d", change.Moves, growths[i].waiters, growths[i].threads))
		}
	}

	table := s.table("A spread whose servers change", "moved keys, waiting acquires, more threads",
		"handoff and back", "`kill -9` and restart of all nodes", "`kill -9` of the active node")
	for i, t := range trios {
		table.add(t.name, cells[i]...)
	}
	return nil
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

// restartAll kills all nodes, starts them again, and waits until the first is active.
func restartAll(ctx context.Context, v *service) error {
	for _, p := range v.processes {
		p.kill()
	}
	for i := range v.processes {
		if err := v.startAgain(i); err != nil {
			return err
		}
	}
	return v.awaitReply(ctx, "Q ready\n", "Q 0 ")
}

// growth is the most that a group has had of each beyond its even state.
type growth struct{ waiters, threads int }

// watchGrowth samples the groups until stop is called. A needless taker waits for at least an interval, so it is seen.
func watchGrowth(ctx context.Context, trios []*trio) (stop func() []growth) {
	growths, threads := make([]growth, len(trios)), make([]int, len(trios))
	for i, t := range trios {
		threads[i] = t.threads()
	}

	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	for i, t := range trios {
		watching.Go(func() {
			for g := &growths[i]; ctx.Err() == nil; sleep(ctx, t.Interval/3) {
				g.waiters, g.threads = max(g.waiters, t.waiters()), max(g.threads, t.threads()-threads[i])
			}
		})
	}
	return func() []growth {
		cancel()
		watching.Wait()
		return growths
	}
}

// threads returns the sum over all replicas.
func (t *trio) threads() (sum int) {
	for _, r := range t.all {
		tasks, _ := os.ReadDir("/proc/" + strconv.Itoa(r.Pid()) + "/task") // Settle reports a process that has ended.
		sum += len(tasks)
	}
	return sum
}

// waiters returns the number of acquires that wait for the group's keys, or 0 if no node is active.
func (t *trio) waiters() (count int) {
	for _, addr := range t.Addrs {
		reply, _ := askOnce(addr, "Q "+t.Key(0)+"\n")
		var token, left string
		if _, err := fmt.Sscanf(reply, "Q %s %s %d", &token, &left, &count); err == nil {
			break
		}
	}
	return count
}

// askOnce sends a request on a new connection, and returns the first line of the reply.
func askOnce(addr, request string) (string, error) {
	socket, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		return "", err
	}
	c := newConn(socket)
	defer c.Close()
	if err := c.send([]byte(request)); err != nil {
		return "", err
	}
	return c.in.ReadString('\n')
}
