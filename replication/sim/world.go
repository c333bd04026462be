package sim

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/replication/role"
)

// world is one cluster with all that is around it.
type world struct {
	timeline
	rand dice
	plan plan
	net  network

	hosts   []*host
	clients []*client
	// peers is the list that counts in the end.
	peers []string

	resources []resource
	// holders are the locks that clients know of, by key.
	holders [][]*lock
	history history
	returns returns
	snipes  []snipe
	// onSend and onLog let a story observe frames and log events. They are nil in a schedule.
	onSend func(e *linkEnd, frame []byte)
	onLog  func(h *host, event string)

	// healed: there are no faults any more. winding: clients begin nothing new.
	healed, winding bool
	heals           int
	born            int
	// keptUntil is until when an operator's wish may count.
	keptUntil time.Duration
	// lost counts how often a node was noticed to have lost the role by a crash.
	lost map[string]int
	// interrupted are the links that broke while a snapshot was under way.
	interrupted map[[2]string]bool
	// amnesia: with every process dead that knew of the last reign, and a storage lost or
	// on a machine that is not the first to start, nobody knows which tokens were issued
	// but the clock.
	// troubled: a storage was lost, or could not be written.
	amnesia, troubled bool
	// keeper is who has stored the state last.
	keeper *host
	// handed is the last handoff that got as far as "take over".
	handed *handing

	failure     error
	steps       int
	hash        uint64
	counts      [allSometimes]int
	faultCounts [kinds]int

	tracing bool
	trace   []string
}

func newWorld(p plan, trace bool) *world {
	w := &world{
		rand: newDice(p.seed), plan: p, tracing: trace, hash: p.seed,
		resources: make([]resource, len(keyNames)), holders: make([][]*lock, len(keyNames)), history: newHistory(), returns: newReturns(),
		lost: map[string]int{}, interrupted: map[[2]string]bool{},
	}
	hosts := p.nodes + p.spares
	w.net = newNetwork(hosts + p.clients)
	w.net.latency, w.net.bandwidth = p.latency, p.bandwidth
	order := w.rand.Perm(hosts)
	for i := range hosts {
		h := &host{addr: fmt.Sprintf("node-%c:7301", 'a'+rune(order[i])), disk: newStorage(), options: p.options}
		h.machine = machine{w: w, name: fmt.Sprintf("node%d", i), index: i, rate: 1}
		if p.nodeRates {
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
		w.clients = append(w.clients, nil)
		w.after(w.between(0, p.options.FailureTimeout), func() { w.clients[i] = w.newClient(i) })
		w.clients[i] = &client{machine: machine{w: w, index: hosts + i, rate: 1}, ended: true}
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

// hostAt returns the host of an address; nil if there is none.
func (w *world) hostAt(addr string) *host {
	for _, h := range w.hosts {
		if h.addr == addr {
			return h
		}
	}
	return nil
}

// mix folds what happened into the run's hash.
func (w *world) mix(a, b uint64) {
	h := w.hash ^ uint64(w.now) ^ a<<56 ^ b
	h *= 0xff51afd7ed558ccd
	w.hash = h ^ h>>29
}

// tracef adds a line to the trace, if there is one.
func (w *world) tracef(format string, args ...any) {
	if w.tracing {
		w.trace = append(w.trace, fmt.Sprintf("%9.4fs %s", w.now.Seconds(), fmt.Sprintf(format, args...)))
	}
}

// boot starts all members, in any order, close together or not.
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
		w.after(f.at+w.settling(), func() { w.strike(f) })
	}
	w.sample()
}

// remembers notes when nobody is left who does.
func (w *world) remembers() {
	for _, h := range w.hosts {
		if h.proc != nil && h.proc.aware {
			return
		}
	}
	w.amnesia = w.amnesia || w.troubled || len(w.hosts) > 1 && w.plan.class != planned
}

// settling is how long a cluster gets to start before anything goes wrong. Where
// one node at a time must be active, that takes until all have found each other.
func (w *world) settling() time.Duration {
	if w.plan.class == wild {
		return 0
	}
	return 8*w.plan.options.FailureTimeout + 2*w.plan.options.FailbackDelay
}

// heal puts everything right.
func (w *world) heal() {
	w.healed = true
	w.heals++
	w.snipes = nil
	w.tracef("everything is put right")
	for i := range w.net.cut {
		clear(w.net.cut[i])
		clear(w.net.slow[i])
	}
	clear(w.net.stalled)
	w.flushPipes()
	for _, h := range w.hosts {
		h.powerOn()
		h.resume()
		h.disk.broken = false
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

// unsettled says why not exactly the right node is active, and all others in sync with
// it; empty if they are.
func (w *world) unsettled() string {
	if why := w.misruled(); why != "" {
		return why
	}
	if st := w.hostAt(w.peers[0]).proc.node.Status(); len(st.Synced) != len(w.peers)-1 {
		return fmt.Sprintf("only %v are in sync", st.Synced)
	}
	return ""
}

// misruled says why not exactly the right node is active; empty if it is.
func (w *world) misruled() string {
	var right *host
	for _, addr := range w.peers {
		if h := w.hostAt(addr); h.proc != nil && !h.proc.stopping {
			right = h
			break
		}
	}
	for _, h := range w.hosts {
		p := h.proc
		switch {
		case !h.member && p != nil:
			return h.name + " is still there"
		case !h.member:
			continue
		case p == nil || p.stopping || right == nil:
			return h.name + " does not run"
		}
		st := p.node.Status()
		if h == right && (st.Role != role.Active || !p.serving) {
			return fmt.Sprintf("%s is %s and not active", h.name, st.Role)
		}
		if h != right && (st.Role != role.Standby || p.serving || st.Active != right.addr) {
			return fmt.Sprintf("%s is %s and follows %q", h.name, st.Role, st.Active)
		}
	}
	return ""
}
