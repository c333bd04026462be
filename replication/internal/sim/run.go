package sim

import (
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Options configures a run.
type Options struct {
	// Trace records every event. Without it, a failed run is repeated with tracing on.
	Trace bool
	// Shared adds readers and semaphores to the workload. Without it, all locks are exclusive.
	Shared bool
	// Pools adds jobs that wait for pools.
	Pools bool
	// NoJournal runs the nodes without a journal, whose background work shifts the random choices.
	NoJournal bool
	// Quorum selects the seed's run with quorum replication, which ignores Shared and NoJournal.
	Quorum bool
	// Lasting selects the seed's run of the class lasting. The seed then selects the mode too.
	Lasting bool
	// Private makes the node private, if the seed has a single one. Its clients stand for the requests of its process.
	Private bool
	// CheckHistory returns an error if the history of a key in a quorum run is not linearizable. It may be nil.
	CheckHistory func([]Operation) error
}

// maxSteps ends a run that is stuck in a loop. No correct run takes this many steps.
const maxSteps = 3_000_000

// Failure describes a violated invariant.
type Failure struct {
	Seed  uint64
	Class string
	Err   error
	// Shared, Quorum, Pools and Private are the values of the run's [Options].
	Shared, Quorum, Pools, Private bool
	// Trace lists the events that led to the failure.
	Trace []string
}

func (f *Failure) Error() string {
	return fmt.Sprintf("seed %d (%s): %v", f.Seed, f.Class, f.Err)
}

func (f *Failure) Unwrap() error { return f.Err }

// Run simulates the plan derived from seed. A non-nil error is a [*Failure].
func Run(seed uint64, o Options) (Result, error) {
	result, err := runOnce(seed, o)
	if err == nil || o.Trace {
		return result, err
	}
	o.Trace = true
	again, failed := runOnce(seed, o)
	if failed == nil || failed.Error() != err.Error() {
		return result, &Failure{Seed: seed, Shared: o.Shared, Quorum: o.Quorum, Pools: o.Pools, Private: o.Private, Err: fmt.Errorf("not reproducible (the second run returned %v): %w", failed, err), Trace: again.Trace}
	}
	return again, failed
}

func (o *Options) plan(seed uint64) plan {
	if o.Lasting {
		return newLastingPlan(seed)
	}
	if o.Quorum {
		p := newQuorumPlan(seed)
		p.testMemory()
		return p
	}
	p := newPlan(seed)
	p.noJournal = o.NoJournal
	if !o.NoJournal {
		p.testMemory()
	}
	if o.Shared {
		p.share()
	}
	if o.Private && p.nodes+p.spares == 1 {
		p.options.RequestLease = p.longLease
	}
	return p
}

func runOnce(seed uint64, o Options) (result Result, err error) {
	w := newWorld(o.plan(seed), o.Trace)
	w.plan.pools = o.Pools
	w.checkHistory = o.CheckHistory
	defer func() {
		if r := recover(); r != nil {
			w.fail("panic", "%v\n%s", r, debug.Stack())
		}
		result = Result{
			Steps: w.steps, Hash: w.hash, Faults: w.faultCounts, Sometimes: w.counts, Grants: w.history.grants,
			Virtual: w.now.Seconds(), Trace: w.trace,
			Runs: 1, Exempted: slices.Max(w.exemptions[:]), Exemptions: w.exemptions,
		}
		if w.failure != nil {
			err = &Failure{Seed: seed, Shared: o.Shared, Quorum: o.Quorum, Pools: o.Pools, Private: o.Private, Class: string(w.plan.class), Err: w.failure, Trace: w.trace}
		}
	}()
	w.tracePlan()
	w.run()
	for _, p := range w.processes() {
		p.end() // A failed run may leave blocked steps.
	}
	return result, nil
}

func (w *world) tracePlan() {
	p := &w.plan
	w.tracef("seed %d: %s, %d nodes, %d spare, %d clients, %d keys, sync %t", p.seed, p.class, p.nodes, p.spares, p.clients,
		p.keys, p.options.Sync)
	w.tracef("failure timeout %s, heartbeat %s, failback %s, grace %s, client timeout %s, leases %s to %s, waits to %s",
		p.options.FailureTimeout, p.options.Heartbeat, p.options.FailbackDelay, p.options.ReconnectGrace,
		p.options.ClientTimeout, p.shortLease, p.longLease, p.longWait)
	w.tracef("latency %s, bandwidth %.0f, node drift %t, client drift %t", p.latency, p.bandwidth, p.nodeDrift, p.clientDrift)
	w.tracef("peers %v, journal %s, small journal %d", w.peers, p.options.Journal, p.smallJournal)
	for i := range p.faults {
		w.tracef("planned: %s", &p.faults[i])
	}
}

// run starts the cluster, injects the faults, repairs them, and checks that the cluster recovers.
func (w *world) run() {
	if w.quorum != nil {
		defer w.checkReplies()
	}

	w.runFaults()
	if w.failure != nil {
		return
	}

	w.runRecovery()
	w.endPoolJobs()
	w.witness.leave()
	w.windDown()
	w.probe()
	w.drain()
	w.checkHistories()
	w.checkCopies()
	w.checkConservation()
}

func (w *world) runFaults() {
	w.boot()
	switch {
	case w.plan.class == lasting:
		w.runLasting()
	case w.quorum != nil:
		w.runQuorumFaults()
	default:
		if w.plan.class != wild {
			w.settle("start")
		}
		if w.plan.class == outages {
			w.runOutages()
		}
		if w.plan.class == leftOut {
			w.runLeftOut()
		}
		w.runFor(w.startupTime() + w.plan.length - w.now)
	}
}

// runRecovery repairs all faults, and checks that the cluster settles with its locks.
func (w *world) runRecovery() {
	w.heal()
	// Let resumed nodes process their backlog, which may include a handoff request.
	w.runFor(10 * time.Millisecond)
	if w.quorum != nil {
		// Raft counts its followers once per timeout, so a resumed leader may still step down.
		w.runFor(w.plan.options.FailureTimeout)
	}
	// A node that is held off may be active for now, and hand off as soon as another one is in sync.
	w.runFor(max(0, w.noFailbackUntil-w.now))
	w.settle("after the faults")
	w.checkRestored()
	w.runFor(2 * w.plan.options.FailureTimeout)
	if why := w.wrongRoles(); why != "" && w.failure == nil {
		w.fail("one-active", "the cluster did not stay settled: %s", why)
	}
	w.checkMemory()
}

// runFor advances virtual time by d, or until the run fails.
func (w *world) runFor(d time.Duration) {
	limit := w.now + d
	for w.failure == nil && w.step(limit) {
		if w.steps > maxSteps {
			w.fail("no-stall", "still running after %d steps", w.steps)
		}
	}
}

// until advances time until problem returns "". If that takes longer than limit, the run fails with
// a violation of the named invariant.
func (w *world) until(invariant string, limit time.Duration, problem func() string) {
	end := w.now + limit
	for w.failure == nil {
		why := problem()
		if why == "" {
			return
		}
		if w.now >= end {
			w.traceNodes()
			w.fail(invariant, "after %s: %s", limit, why)
			return
		}
		w.runFor(w.plan.options.Heartbeat / 2)
	}
}

// traceNodes adds every node's status to the trace.
func (w *world) traceNodes() {
	for _, h := range w.hosts {
		if w.tracing && h.proc != nil && !h.proc.node.EngineLocked() {
			w.tracef("%s: %+v", h.name, h.proc.node.Status())
		}
	}
}

// settle waits until only the first peer is active and all others are in sync. The time limit
// allows for the rest of an operator's handoff, for failure detection and dial timeouts, and for
// one failback per node. A failback takes a snapshot and the failback delay, which each crash
// doubles.
func (w *world) settle(when string) {
	o := &w.plan.options
	hop, crashed := 4*o.FailureTimeout+time.Second, 0
	for _, h := range w.hosts {
		crashed = max(crashed, w.activeLost[h.addr])
	}
	longest := o.FailbackDelay
	for _, h := range w.hosts {
		longest = max(longest, h.options.FailbackDelay)
	}
	for range min(crashed, 12) {
		longest = min(2*longest, 5*time.Minute)
	}
	limit := max(0, w.noFailbackUntil-w.now) + 12*o.FailureTimeout + shutdownTimeout + time.Duration(len(w.hosts))*(hop+longest)
	w.until("one-active", limit, func() string {
		if why := w.unsettled(); why != "" {
			return when + ": " + why
		}
		return ""
	})
}

// windDown lets the clients finish their jobs and checks that every call has an outcome.
func (w *world) windDown() {
	p := &w.plan
	w.windingDown = true
	w.tracef("clients wind down")
	limit := 6*p.longLease + p.longWait + 2*p.options.ReconnectGrace + 3*p.options.ClientTimeout +
		10*p.options.FailureTimeout + w.ignoreTime()
	w.until("no-leak", limit, func() string {
		for _, c := range w.clients {
			if !c.exited && (len(c.calls) > 0 || c.jobs > 0) {
				return c.describePending()
			}
		}
		return ""
	})
	if w.failure == nil && (w.plan.lossless() || w.plan.class == quorumWild) {
		w.checkNoOrphans()
	}
}

// ignoreTime returns how long clients may ignore the active node. They may have seen a greater
// generation from an earlier active node that its peers never learned of.
func (w *world) ignoreTime() time.Duration {
	if w.plan.lossless() || w.plan.class == quorumWild {
		return 0
	}
	return generationMemory
}

func (c *client) describePending() string {
	if len(c.calls) == 0 {
		return fmt.Sprintf("%s has %d unfinished jobs", c.name, c.jobs)
	}
	k := c.calls[0]
	where := "no connection"
	if k.sock != nil {
		where = k.sock.host.name
	}
	return fmt.Sprintf("%s: no outcome of %c#%d %s for %s (%s)", c.name, k.op, k.tag, keyNames[k.key], c.mono()-k.began, where)
}

// checkNoOrphans checks that every running, named client knows of the locks held in its name.
func (w *world) checkNoOrphans() {
	a := w.active()
	if a == nil {
		return
	}
	a.proc.node.Walk(func(h *lockcore.Held) {
		for _, c := range w.clients {
			if c.id == "" || c.id != h.Owner.Client || c.exited {
				continue
			}
			known := slices.ContainsFunc(c.locks, func(l *lock) bool { return l.token == h.Token })
			if !known && !c.abandoned(h) {
				w.fail("no-leak", "%s holds %s with token %d for %s, which is unaware of the lock", a.name, h.Key, h.Token, c.name)
			}
		}
	}, func(*lockcore.Waiting) {})
}

// probe checks that every client can acquire an unused key.
func (w *world) probe() {
	for i, c := range w.clients {
		if c.exited || i >= maxProbes {
			continue
		}
		key := workloadKeys + i
		c.start(&call{op: wire.OpAcquire, key: key, lease: 10 * time.Second, forever: true}).onDone(
			func(k *call, o outcome, r *wire.Reply) {
				if o == outcomeDone {
					c.start(&call{op: wire.OpRelease, key: key, token: r.Token})
				}
			})
	}
	w.until("no-stall", 5*time.Second+8*w.plan.options.FailureTimeout+w.ignoreTime(), func() string {
		for _, c := range w.clients {
			if !c.exited && len(c.calls) > 0 {
				return c.describePending()
			}
		}
		return ""
	})
}

// drain waits for all leases and reconnect graces to expire, and checks that no node has a lock or
// a waiter left.
func (w *world) drain() {
	o := &w.plan.options
	for _, c := range w.clients {
		c.exited = true
	}
	limit := w.plan.longLease + 10*time.Second + 4*o.FailureTimeout + o.ReconnectGrace + o.ClientTimeout + 5*time.Second
	w.until("no-leak", limit, func() string {
		for _, h := range w.hosts {
			if h.proc == nil {
				continue
			}
			inv := takeInventory(h.proc)
			for _, key := range keyNames {
				if held, ok := inv.held[key]; ok {
					return fmt.Sprintf("%s still holds %s: %+v", h.name, key, held)
				}
				if len(inv.queue[key]) > 0 {
					return fmt.Sprintf("%s still has the waiters %v for %s", h.name, inv.queue[key], key)
				}
			}
		}
		return ""
	})
	if why := w.wrongRoles(); why != "" && w.failure == nil {
		w.fail("one-active", "at the end: %s", why)
	}
}
