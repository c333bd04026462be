package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// class selects the faults that a plan may contain, and so the guarantees that can be checked.
type class string

const (
	// calm plans have misbehaving clients but no faults.
	calm class = "calm"
	// planned plans have reloads, handoffs, stops and starts. No lock may be lost, and no key may
	// have two holders.
	planned class = "planned"
	// restarts plans stop the whole cluster and start it in any order. An ended lock must not come
	// back, and a lock may be lost only to a new holder.
	restarts class = "restarts"
	// oneCrash plans crash the active node once, under sync replication. Some do so right after a
	// handoff. No acknowledged grant may be lost.
	oneCrash class = "one crash"
	// outages plans have one fault at a time, which the mode promises to survive. No lock may be lost,
	// and no doubt may remain.
	outages class = "outages"
	// leftOut plans take a running node off one peers list or all, and then restart the other nodes. Only one
	// node may be active at a time, and no lock may be lost.
	leftOut class = "left out"
	// crashes plans kill and restart processes and machines. Only one node may be active at a time.
	crashes class = "crashes"
	// wild plans may contain every kind of fault.
	wild class = "wild"
	// lasting plans have a condition that stays, such as slow disks, and a few events, in any mode. Grants must
	// resume and the roles must come to rest before anything is repaired.
	lasting class = "lasting"
)

// plan is the configuration and the fault schedule of a run, derived from its seed.
type plan struct {
	seed    uint64
	class   class
	nodes   int
	spares  int
	clients int
	keys    int
	options replication.Options
	// length is the duration of the phase with faults.
	length time.Duration
	faults []fault
	// afterHandoff is a crash that awaits the first grant after the operator's handoff, or nil.
	afterHandoff *fault
	// ordeal replaces the faults in the class lasting.
	ordeal ordeal

	// logTail is how many bytes of the log nodes keep. 0 selects the default, which no plan fills.
	logTail   int
	latency   time.Duration
	bandwidth float64
	// window is how many bytes may be in flight on a link.
	window int
	// nodeDrift and clientDrift make monotonic clocks run up to 10% fast or slow.
	nodeDrift, clientDrift bool

	thinkTime             time.Duration
	shortLease, longLease time.Duration
	longWait              time.Duration
	// disruption is the probability that a client disrupts a pending acquire.
	disruption float64
	// clientPauses allows clients to be paused.
	clientPauses bool
	// uses says how clients share each key. It is nil if all locks are exclusive.
	uses []keyUse
	// smallJournal makes compactions frequent, unless it is 0.
	smallJournal int64
	// sizes make nodes split their work although it is small.
	sizes env.Sizes
	// noJournal leaves the nodes without a directory for a journal.
	noJournal bool
	// diskLatency is the longest time that a quorum's disk work takes without a fault.
	diskLatency time.Duration
	// faultsAtStart lets the faults of a quorum run begin before the cluster is founded.
	faultsAtStart bool
	// witnessed adds the witness to the clients.
	witnessed bool
	// pools adds the pool jobs.
	pools bool
	// socketRoom is how many bytes a node can write to a client without blocking.
	socketRoom int
	// unprotected is set if the active node crashes after the short log has left no standby in sync.
	unprotected bool
}

// lossless reports whether every lock must survive the plan's faults.
func (p *plan) lossless() bool {
	if p.class == lasting {
		return p.options.Quorum || p.options.Sync || !slices.ContainsFunc(p.ordeal.changes, change.losesActive)
	}
	return p.class == calm || p.class == planned || p.class == outages || p.class == leftOut || (p.class == oneCrash && !p.unprotected)
}

// singleActive reports whether at most one node may be active at a time.
func (p *plan) singleActive() bool { return p.class != wild }

// rng is a seeded source of random choices.
type rng struct{ *rand.Rand }

func newRNG(seed uint64) rng { return rng{rand.New(rand.NewPCG(seed, 0x6361646479))} }

func (r rng) chance(p float64) bool { return r.Float64() < p }

// skip discards a random number, so that each seed of the corpus keeps its plan.
func (r rng) skip() { r.Uint64() }

// between returns a random duration in a range, biased towards the short end.
func (r rng) between(from, to time.Duration) time.Duration {
	if to <= from {
		return from
	}
	x := r.Float64()
	return from + time.Duration(x*x*float64(to-from))
}

func pick[T any](r rng, of ...T) T { return of[r.IntN(len(of))] }

func newPlan(seed uint64) plan {
	r := newRNG(seed ^ 0x9e3779b97f4a7c15)
	p := plan{
		seed: seed, nodes: pick(r, 1, 2, 2, 3, 3, 3, 4, 5), clients: 2 + r.IntN(5), keys: 1 + r.IntN(3),
		latency: pick(r, 50*time.Microsecond, 300*time.Microsecond, 2*time.Millisecond), bandwidth: pick(r, 20e3, 200e3, 10e6),
		thinkTime: pick(r, 50*time.Millisecond, 400*time.Millisecond), disruption: pick(r, 0, 0.2, 0.5),
	}
	switch roll := r.Float64(); {
	case roll < 0.05:
		p.class = calm
	case roll < 0.2:
		p.class = planned
	case roll < 0.27:
		p.class = restarts
	case roll < 0.4:
		p.class = oneCrash
	case roll < 0.6:
		p.class = crashes
	default:
		p.class = wild
	}
	if p.class == oneCrash || p.class == restarts {
		p.nodes = max(2, p.nodes)
	}
	p.options = planOptions(r, p.class)
	ft := p.options.FailureTimeout
	p.length = time.Duration(8+r.IntN(20)) * ft
	p.shortLease, p.longLease = ft/2, pick(r, 3*ft, 8*ft)
	if p.class == restarts {
		p.longLease *= 4
	}
	p.longWait = pick(r, 2*ft, 8*ft)
	p.clientPauses = r.chance(0.5)
	if p.class == wild {
		p.nodeDrift, p.clientDrift = r.chance(0.2), r.chance(0.2)
		p.spares = r.IntN(2)
	}
	p.logTail = pick(r, 0, 0, 150, 500)
	p.faults = planFaults(r, &p)
	p.window = pick(r, maxWindow, maxWindow, 400)
	if p.window < maxWindow && p.logTail != 150 && r.chance(0.4) {
		// A narrow window and a short log make standbys fall behind, which is otherwise rare.
		p.logTail = 150
	}
	on := replication.JournalOn
	p.options.Journal = pick(r, on, on, replication.JournalFsync, replication.JournalFsync, replication.JournalOff)
	p.smallJournal = pick[int64](r, 0, 500, 2000)
	p.sizes = planSizes(newRNG(seed ^ 0x73697a6573))
	return p
}

// testMemory adds the witness and the faults that endanger what nodes remember. It has its own generator,
// so the rest of a seed's plan stays as it is.
func (p *plan) testMemory() {
	r := newRNG(p.seed ^ 0x6d656d6f7279)
	p.witnessed = true
	p.socketRoom = pick(r, 0, 1<<20)

	switch {
	case !p.quorum() && r.chance(0.2):
		p.class, p.faults = outages, nil
		p.spares, p.logTail = 0, 0
		p.nodeDrift, p.clientDrift = false, false
	case p.class == calm && r.chance(0.5):
		p.class, p.nodes, p.logTail = leftOut, pick(r, 3, 3, 4), 0
	case p.class == wild && r.chance(0.2):
		// The first node is cut off, and killed after it has granted alone.
		at, alone := r.between(p.length/4, p.length/2), 4*p.options.FailureTimeout
		p.faults = append(p.faults,
			fault{kind: faultIsolatePeers, at: at, duration: alone, variant: 1},
			fault{kind: faultCrash, at: at + alone - r.between(time.Millisecond, alone), duration: r.between(0, alone)})
	case p.class == oneCrash && r.chance(0.4):
		crash := p.faults[0]
		p.afterHandoff = &crash
		p.faults = []fault{{kind: faultHandoff, at: crash.at, node: activeNode}}
	case p.class == crashes, p.class == wild, p.class == quorumWild, p.class == quorumRoughSwitch:
		p.addDiskFaults(r)
	}
}

// planSizes leaves each threshold at its default in some runs.
func planSizes(r rng) env.Sizes {
	sizes := env.Sizes{
		Chunk: pick(r, 0, 1, 150), Batch: pick(r, 0, 30, 30, 150), Part: pick(r, 0, 0, 100, 600),
		InFlight: pick(r, 0, 0, 600, 2000), Round: pick(r, 0, 1, 3),
	}
	r.skip()
	return sizes
}

func planOptions(r rng, c class) replication.Options {
	o := replication.DefaultOptions()
	o.FailureTimeout = pick(r, 300*time.Millisecond, 600*time.Millisecond, time.Second)
	o.Heartbeat = o.FailureTimeout / time.Duration(2+r.IntN(4))
	o.FailbackDelay = pick(r, 0, o.FailureTimeout/2, 2*o.FailureTimeout)
	o.ReconnectGrace = pick(r, o.FailureTimeout, 3*o.FailureTimeout, 5*time.Second)
	o.ClientTimeout = pick(r, time.Second, 2*time.Second, 4*time.Second)
	o.Sync = c == oneCrash || r.chance(0.4)
	o.Access = allowAll
	return o
}

// allowAll permits everything. Having rules makes nodes track quota usage, which their self-check
// verifies.
var allowAll = access.NewRules([]access.Grant{{Right: access.Acquire | access.Release | access.Query, Prefix: true}}, nil)
