package sim

import (
	"fmt"
	"time"
)

// world is one simulation: a cluster, its clients, the network, and the checkers' state.
type world struct {
	timeline
	rand rng
	plan plan
	net  network

	hosts    []*host
	clients  []*client
	witness  witness
	poolJobs []*poolJob
	// peers is the latest peers list. Every member has it after heal.
	peers []string

	resources []resource
	// holders are the locks that clients know of, by key.
	holders      [][]*lock
	history      history
	chronicle    chronicle
	restartModel restartModel
	traps        []trap
	// quorum is nil unless this is a quorum run. checkHistory is [Options.CheckHistory].
	quorum       *quorumModel
	checkHistory func([]Operation) error
	// confirmedEnds holds the tokens whose release a node has confirmed to the client.
	confirmedEnds map[uint64]bool
	// onSend and onLog let a story or a class observe frames and log events. They may be nil.
	onSend func(e *linkEnd, frame []byte)
	onLog  func(h *host, event string)

	// healed is set once all faults are repaired. windingDown keeps clients from starting jobs.
	healed, windingDown bool
	clientsStarted      int
	// noFailbackUntil is the latest time until which an operator's handoff may delay a failback.
	noFailbackUntil time.Duration
	// activeLost counts the active-lost events, by the address of the lost node.
	activeLost map[string]int
	// interrupted holds the links that broke during a snapshot.
	interrupted map[[2]string]bool
	// generationLost is set if only the clock still orders tokens. That happens when every process
	// that knew the last generation is dead, and the disk that has it failed or may not belong to
	// the first node to start.
	generationLost bool
	// diskFailed is set once a disk has lost data or missed a write.
	diskFailed bool
	// memberLeft is set once a node was taken off the peers list.
	memberLeft bool
	// exemptions has a 1 for each exemption that the run has used.
	exemptions [numExemptions]int
	// lagged is set once a standby was disconnected because it fell behind the log.
	lagged bool
	// lastActive is the process that began the last term.
	lastActive *process
	// lastSaver is the process that saved the latest locks.
	lastSaver *process
	// lastHandoff is the last handoff whose take-over message was sent.
	lastHandoff *handoff

	failure     error
	steps       int
	hash        uint64
	counts      [numSometimes]int
	faultCounts [numFaultKinds]int

	tracing bool
	trace   []string
}

func newWorld(p plan, trace bool) *world {
	w := &world{
		rand: newRNG(p.seed), plan: p, tracing: trace, hash: p.seed,
		resources: make([]resource, len(keyNames)), holders: make([][]*lock, len(keyNames)),
		history: newHistory(), chronicle: newChronicle(), restartModel: newRestartModel(), confirmedEnds: map[uint64]bool{},
		activeLost: map[string]int{}, interrupted: map[[2]string]bool{},
	}
	if p.quorum() {
		w.quorum = newQuorumModel(p.class)
	}
	hosts := p.nodes + p.spares
	w.net = newNetwork(hosts + p.clients + 1)
	w.net.socketRoom = p.socketRoom
	w.witness.machine = machine{w: w, name: "witness", index: hosts + p.clients, rate: 1}
	w.net.latency, w.net.bandwidth = p.latency, p.bandwidth
	order := w.rand.Perm(hosts)
	for i := range hosts {
		h := &host{addr: fmt.Sprintf("node-%c:7301", 'a'+rune(order[i])), disk: newStorage(), options: p.options}
		h.machine = machine{w: w, name: fmt.Sprintf("node%d", i), index: i, rate: 1}
		if p.nodeDrift {
			h.rate = 0.9 + 0.2*w.rand.Float64()
		}
		h.base = w.between(0, time.Hour)
		w.hosts = append(w.hosts, h)
		if i < p.nodes {
			h.member = true
			w.peers = append(w.peers, h.addr)
		}
	}
	for i := range p.clients {
		w.after(w.between(0, p.options.FailureTimeout), func() { w.clients[i] = w.newClient(i) })
		// A placeholder stands in until the client starts.
		w.clients = append(w.clients, &client{machine: machine{w: w, index: hosts + i, rate: 1}, exited: true})
	}
	return w
}

// between returns a random duration in a range.
func (w *world) between(from, to time.Duration) time.Duration {
	if to <= from {
		return from
	}
	return from + time.Duration(w.rand.Int64N(int64(to-from)))
}

func (w *world) chance(p float64) bool { return w.rand.chance(p) }

// hostAt returns the host with this address, or nil.
func (w *world) hostAt(addr string) *host {
	for _, h := range w.hosts {
		if h.addr == addr {
			return h
		}
	}
	return nil
}

// mix folds an event into the run's hash.
func (w *world) mix(a, b uint64) {
	h := w.hash ^ uint64(w.now) ^ a<<56 ^ b
	h *= 0xff51afd7ed558ccd
	w.hash = h ^ h>>29
}

// tracef adds a line to the trace if tracing is on.
func (w *world) tracef(format string, args ...any) {
	if w.tracing {
		w.trace = append(w.trace, fmt.Sprintf("%9.4fs %s", w.now.Seconds(), fmt.Sprintf(format, args...)))
	}
}

// boot schedules the start of all members in random order, the faults and the periodic checks.
func (w *world) boot() {
	spread := w.rand.between(0, w.plan.options.FailureTimeout)
	for _, h := range w.hosts {
		if h.member {
			h.peers = w.peers
			w.after(w.between(0, spread), h.boot)
		}
	}
	for i := range w.plan.faults {
		f := &w.plan.faults[i]
		w.after(f.at+w.startupTime(), func() { w.inject(f) })
		w.witness.visitAround(f.at + w.startupTime())
	}
	w.witness.visitAround(w.startupTime())
	if w.plan.pools {
		w.after(w.startupTime(), w.startPoolJobs)
	}
	w.checkPeriodically()
}

// updateGenerationLost updates generationLost after a process has ended or a disk has failed.
func (w *world) updateGenerationLost() {
	for _, h := range w.hosts {
		if h.proc != nil && h.proc.knewActive {
			return
		}
	}
	w.generationLost = w.generationLost || w.diskFailed || len(w.hosts) > 1 && w.plan.class != planned && w.plan.class != outages
}

// startupTime returns the delay before the first fault. Plans that allow only one active node need
// time for all nodes to link.
func (w *world) startupTime() time.Duration {
	if w.plan.class == wild || w.plan.faultsAtStart {
		return 0
	}
	if w.quorum != nil {
		return 2 * w.plan.options.FailureTimeout
	}
	return 8*w.plan.options.FailureTimeout + 2*w.plan.options.FailbackDelay
}

// heal repairs all faults and restarts the members that are down.
func (w *world) heal() {
	w.healed = true
	w.traps = nil
	w.tracef("all faults are repaired")
	for i := range w.net.blocks {
		clear(w.net.blocks[i])
		clear(w.net.extraDelay[i])
	}
	clear(w.net.stalled)
	w.flushPipes()
	for _, h := range w.hosts {
		h.powerOn()
		h.resume()
		h.disk.setBroken(false)
		h.disk.setFull(false)
		h.setHanging(false)
		h.disk.syncTime = 0
		h.restartIfDamaged()
		h.options.Access = w.hosts[0].options.Access // Differing rules would prevent the failback.
		h.peers = w.peers
		if h.proc != nil && !h.member {
			h.stop(nil)
			continue
		}
		if h.member && h.proc == nil {
			w.restart(h, w.between(0, 50*time.Millisecond))
		}
		h.reconfigure()
	}
	for _, c := range w.clients {
		c.resume()
	}
}

// active returns the active host with the greatest generation, or nil.
func (w *world) active() (active *host) {
	for _, h := range w.hosts {
		if h.proc == nil || !h.proc.serving || h.proc.term == nil {
			continue
		}
		if active == nil || h.proc.term.generation > active.proc.term.generation {
			active = h
		}
	}
	return active
}

// fail ends the run with a violation of the named invariant.
func (w *world) fail(invariant, format string, args ...any) {
	w.failErr(fmt.Errorf("%s: %s", invariant, fmt.Sprintf(format, args...)))
}

func (w *world) failErr(err error) {
	w.tracef("FAILED %v", err)
	if w.failure == nil {
		w.failure = err
	}
}
