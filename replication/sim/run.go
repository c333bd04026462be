package sim

import (
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Options are how a run is made.
type Options struct {
	// Trace keeps everything that happens. A run that fails is repeated with it.
	Trace bool
}

// maxSteps is more than any schedule takes.
const maxSteps = 3_000_000

// Failure is an invariant that did not hold.
type Failure struct {
	Seed  uint64
	Class string
	Err   error
	// Trace is the end of what happened.
	Trace []string
}

func (f *Failure) Error() string {
	return fmt.Sprintf("seed %d (%s): %v", f.Seed, f.Class, f.Err)
}

func (f *Failure) Unwrap() error { return f.Err }

// Run runs the schedule of a seed. The error is a [*Failure].
func Run(seed uint64, o Options) (Result, error) {
	result, err := runOnce(seed, o.Trace)
	if err == nil || o.Trace {
		return result, err
	}
	again, failed := runOnce(seed, true)
	if failed == nil || failed.Error() != err.Error() {
		return result, &Failure{Seed: seed, Err: fmt.Errorf("not the same again (%v): %w", failed, err), Trace: again.Trace}
	}
	return again, failed
}

func runOnce(seed uint64, trace bool) (result Result, err error) {
	w := newWorld(newPlan(seed), trace)
	defer func() {
		if r := recover(); r != nil {
			w.fail("panic", "%v\n%s", r, debug.Stack())
		}
		result = Result{
			Steps: w.steps, Hash: w.hash, Faults: w.faultCounts, Sometimes: w.counts, Grants: w.history.grants,
			Virtual: w.now.Seconds(), Trace: w.trace,
		}
		if w.failure != nil {
			err = &Failure{Seed: seed, Class: string(w.plan.class), Err: w.failure, Trace: w.trace}
		}
	}()
	w.describe()
	w.run()
	return result, nil
}

// describe begins the trace with the plan.
func (w *world) describe() {
	p := &w.plan
	w.tracef("seed %d: %s, %d nodes, %d spare, %d clients, %d keys, sync %t", p.seed, p.class, p.nodes, p.spares, p.clients,
		p.keys, p.options.Sync)
	w.tracef("failure timeout %s, heartbeat %s, failback %s, grace %s, client timeout %s, leases %s to %s, waits to %s",
		p.options.FailureTimeout, p.options.Heartbeat, p.options.FailbackDelay, p.options.ReconnectGrace,
		p.options.ClientTimeout, p.shortLease, p.longLease, p.longWait)
	w.tracef("latency %s, bandwidth %.0f, node rates %t, client rates %t", p.latency, p.bandwidth, p.nodeRates, p.clientRates)
	w.tracef("peers %v", w.peers)
	for i := range p.faults {
		w.tracef("planned: %s", &p.faults[i])
	}
}

// run is a schedule from its start to its end.
func (w *world) run() {
	w.boot()
	if w.plan.class != wild {
		w.settle("start")
	}
	w.runFor(w.settling() + w.plan.length - w.now)
	if w.failure != nil {
		return
	}
	w.heal()
	// Who was stopped finds what was asked of it meanwhile, such as a handoff.
	w.runFor(10 * time.Millisecond)
	w.settle("after the faults")
	w.keptStored()
	w.runFor(2 * w.plan.options.FailureTimeout)
	if why := w.misruled(); why != "" && w.failure == nil {
		w.fail("one-active", "it was settled, and is no more: %s", why)
	}
	w.windDown()
	w.probe()
	w.drain()
	w.checkConservation()
}

// runFor lets virtual time go by.
func (w *world) runFor(d time.Duration) {
	limit := w.now + d
	for w.failure == nil && w.step(limit) {
		if w.steps > maxSteps {
			w.fail("no-stall", "%d steps and no end", w.steps)
		}
	}
}

// until lets time go by until there is nothing to complain of, or too much time is
// gone.
func (w *world) until(invariant string, limit time.Duration, complaint func() string) {
	end := w.now + limit
	for w.failure == nil {
		why := complaint()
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

// traceNodes adds to the trace what every node is.
func (w *world) traceNodes() {
	for _, h := range w.hosts {
		if w.tracing && h.proc != nil {
			w.tracef("%s: %+v", h.name, h.proc.node.Status())
		}
	}
}

// settle waits until the right node is active, alone, and all others are in sync
// with it. That takes, at most: what is left of an operator's wish; until the dead
// are found dead and dials are given up; and for each node that may be active on the
// way its failback delay, doubled by its crashes, and its snapshot.
func (w *world) settle(when string) {
	o := &w.plan.options
	hop, crashed := 4*o.FailureTimeout+time.Second, 0
	for _, h := range w.hosts {
		crashed = max(crashed, w.lost[h.addr])
	}
	longest := o.FailbackDelay
	for _, h := range w.hosts {
		longest = max(longest, h.options.FailbackDelay)
	}
	for range min(crashed, 12) {
		longest = min(2*longest, 5*time.Minute)
	}
	limit := max(0, w.keptUntil-w.now) + 12*o.FailureTimeout + shutdownTimeout + time.Duration(len(w.hosts))*(hop+longest)
	w.until("one-active", limit, func() string {
		if why := w.unsettled(); why != "" {
			return when + ": " + why
		}
		return ""
	})
}

// windDown has the clients end what they are at. Every call has an outcome then.
func (w *world) windDown() {
	p := &w.plan
	w.winding = true
	w.tracef("clients wind down")
	limit := 6*p.longLease + p.longWait + 2*p.options.ReconnectGrace + 3*p.options.ClientTimeout +
		10*p.options.FailureTimeout + w.mistrust()
	w.until("no-leak", limit, func() string {
		for _, c := range w.clients {
			if !c.ended && (len(c.calls) > 0 || c.jobs > 0) {
				return c.complaint()
			}
		}
		return ""
	})
	if w.failure == nil && w.plan.lossless() {
		w.orphans()
	}
}

// mistrust is for how long clients may pass over the active node: one that reigned
// before it, and that no other node has heard, may have had a greater generation.
func (w *world) mistrust() time.Duration {
	if w.plan.lossless() {
		return 0
	}
	return forgetGeneration
}

func (c *client) complaint() string {
	if len(c.calls) == 0 {
		return fmt.Sprintf("%s is at %d things", c.name, c.jobs)
	}
	k := c.calls[0]
	where := "no connection"
	if k.sock != nil {
		where = k.sock.host.name
	}
	return fmt.Sprintf("%s: no outcome of %c#%d %s for %s (%s)", c.name, k.op, k.tag, keyNames[k.key], c.mono()-k.began, where)
}

// orphans looks for locks that nobody knows of.
func (w *world) orphans() {
	a := w.active()
	if a == nil {
		return
	}
	a.proc.node.Walk(func(h *lockcore.Held) {
		for _, c := range w.clients {
			if c.id == "" || c.id != h.Owner.Client || c.ended {
				continue
			}
			known := slices.ContainsFunc(c.locks, func(l *lock) bool { return l.token == h.Token })
			if !known && !c.forgot(h) {
				w.fail("no-leak", "%s holds %s with token %d for %s, which knows nothing of it", a.name, h.Key, h.Token, c.name)
			}
		}
	}, func(*lockcore.Waiting) {})
}

// probe has every client acquire a key of its own.
func (w *world) probe() {
	for i, c := range w.clients {
		if c.ended || i >= maxProbes {
			continue
		}
		key := probeKeys + i
		c.start(&call{op: wire.OpAcquire, key: key, lease: 10 * time.Second, forever: true}).onDone(
			func(k *call, o outcome, r *wire.Reply) {
				if o == outcomeDone {
					c.start(&call{op: wire.OpRelease, key: key, token: r.Token})
				}
			})
	}
	w.until("no-stall", 5*time.Second+8*w.plan.options.FailureTimeout+w.mistrust(), func() string {
		for _, c := range w.clients {
			if !c.ended && len(c.calls) > 0 {
				return c.complaint()
			}
		}
		return ""
	})
}

// drain waits until all leases and graces are over. Nothing is held or queued then,
// anywhere.
func (w *world) drain() {
	o := &w.plan.options
	for _, c := range w.clients {
		c.ended = true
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
					return fmt.Sprintf("%s still has %v wait for %s", h.name, inv.queue[key], key)
				}
			}
		}
		return ""
	})
	if why := w.misruled(); why != "" && w.failure == nil {
		w.fail("one-active", "in the end: %s", why)
	}
}
