package sim

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/replication"
)

// The steps of a story that are about nodes.

// names reads "a, b and c".
func names(text string) []string {
	return strings.Split(strings.ReplaceAll(text, " and ", ", "), ", ")
}

// addr is the address of a node.
func addr(name string) string { return name + ":7301" }

func (s *story) addrs(text string) (list []string) {
	for _, name := range names(text) {
		list = append(list, addr(name))
	}
	return list
}

// node returns the machine of this name.
func (s *story) node(name string) *host {
	h := s.w.hostAt(addr(name))
	if h == nil {
		s.fail("there is no node %s", name)
	}
	return h
}

// newNode makes a machine whose node has not been started.
func (s *story) newNode(addr string, peers []string) *host {
	h := &host{addr: addr, disk: newStorage(), options: s.options, peers: peers, member: true}
	h.machine = s.newMachine(strings.TrimSuffix(addr, ":7301"))
	s.w.hosts = append(s.w.hosts, h)
	return h
}

// optionsAre sets options for the nodes that are made from now on.
func (s *story) optionsAre(args []string) {
	s.setOptions(&s.options, args[0])
	s.w.plan.options = s.options
}

func (s *story) logKeeps(args []string) { s.w.plan.logTail = s.number(args[0]) }

func (s *story) nodeIsReloaded(args []string) {
	h := s.node(args[0])
	s.setOptions(&h.options, args[1])
	h.reconfigure()
}

func (s *story) setOptions(o *replication.Options, text string) {
	for _, option := range strings.Split(text, ", ") {
		name, value, _ := strings.Cut(option, " ")
		switch name {
		case "heartbeat":
			o.Heartbeat = s.duration(value)
		case "failure_timeout":
			o.FailureTimeout = s.duration(value)
		case "failback_delay":
			o.FailbackDelay = s.duration(value)
		case "reconnect_grace":
			o.ReconnectGrace = s.duration(value)
		case "max_keys":
			o.MaxKeys = s.number(value)
		case "memory":
			o.Memory = int64(s.number(value))
		case "identities":
			o.Access = rulesFor(strings.Fields(value))
		case "replication":
			o.Sync = value == "sync"
		default:
			s.fail("there is no option %q", option)
		}
	}
	if err := o.Validate(); err != nil {
		s.fail("%v", err)
	}
}

// clusterIs starts the nodes and waits until the first one is active and the others
// have what it has.
func (s *story) clusterIs(args []string) {
	s.w.peers = s.addrs(args[0])
	for _, addr := range s.w.peers {
		s.newNode(addr, s.w.peers).boot()
	}
	s.w.until("one-active", 3*s.options.FailureTimeout, s.w.unsettled)
}

// areActive compares those that decide with those that are to.
func (s *story) areActive(args []string) {
	active := []string{}
	for _, h := range s.w.hosts {
		if h.proc != nil && h.proc.node.Serving() {
			active = append(active, h.name)
		}
	}
	want := names(args[0])
	if args[0] == "nobody" {
		want = nil
	}
	if !slices.Equal(active, want) && len(active)+len(want) > 0 {
		s.fail("active: %v", active)
	}
}

func (s *story) follows(args []string) {
	if st := s.running(args[0]).node.Status(); st.Active != addr(args[1]) || st.Position.Partial != 0 {
		s.fail("%s: %+v", args[0], st)
	}
}

func (s *story) running(name string) *process {
	p := s.node(name).proc
	if p == nil {
		s.fail("%s does not run", name)
	}
	return p
}

// inventory is what a node holds; that of the active one if none is named.
func (s *story) inventory(name string) *inventory {
	if name == "" {
		name = s.active().name
	}
	p := s.running(name)
	if inv := s.inventories[p]; inv == nil || inv.at != s.w.now {
		s.inventories[p] = takeInventory(p)
	}
	return s.inventories[p]
}

func (s *story) active() *host {
	active := s.w.active()
	if active == nil {
		s.fail("nobody is active")
	}
	return active
}

func (s *story) holds(args []string) {
	held, is := s.inventory(args[2]).held[args[1]]
	if args[0] == "nobody" && is || args[0] != "nobody" && held.client != s.caller(args[0]).id() {
		s.fail("the holder of %s is %q", args[1], held.client)
	}
}

// waitFor compares the queue, in its order.
func (s *story) waitFor(args []string) {
	var waiting, want []string
	for _, a := range s.inventory(args[2]).queue[args[1]] {
		waiting = append(waiting, a.client)
	}
	if args[0] != "nobody" {
		for _, name := range names(args[0]) {
			want = append(want, s.caller(name).id())
		}
	}
	if !slices.Equal(waiting, want) {
		s.fail("%v wait for %s", waiting, args[1])
	}
}

// reportsConflict takes the next key that a node has reported to have had two holders.
func (s *story) reportsConflict(args []string) {
	h := s.node(args[0])
	want := conflict{args[1], s.filled(args[2]), s.filled(args[3])}
	i := slices.Index(h.conflicts, want)
	if i < 0 {
		s.fail("%s has reported %+v, want %+v", h.name, h.conflicts, want)
	}
	h.conflicts = slices.Delete(h.conflicts, i, i+1)
}

func (s *story) doesNotTakeUp(args []string) {
	if h := s.node(args[0]); !slices.Equal(h.notTakenUp, names(args[1])) {
		s.fail("%s does not take up %v", h.name, h.notTakenUp)
	}
}

func (s *story) reportsNoMore(args []string) {
	if h := s.node(args[0]); len(h.conflicts) > 0 {
		s.fail("%s has also reported %+v", h.name, h.conflicts)
	}
}

func (s *story) nodeDies(args []string) { s.node(args[0]).crash(false) }

func (s *story) nodeLosesPower(args []string) { s.node(args[0]).crash(true) }

func (s *story) nodeIsStopped(args []string) {
	h := s.node(args[0])
	h.stop(nil)
	s.w.until("stop", 2*shutdownTimeout, func() string {
		if h.proc != nil {
			return h.name + " still runs"
		}
		return ""
	})
}

// slowStop is how long a node that stops slowly takes at least.
const slowStop = 200 * time.Millisecond

func (s *story) nodeBeginsToStop(args []string) {
	p := s.running(args[0])
	if args[1] == "" {
		p.host.stop(nil)
		return
	}
	p.stopping = true
	p.call(p.node.BeginShutdown)
	p.host.newTimer(slowStop, func() { p.host.await(p, p.host.mono()+shutdownTimeout, nil) })
}

func (s *story) nodeStarts(args []string) {
	h := s.node(args[0])
	h.powerOn()
	h.boot()
}

func (s *story) nodeIsPaused(args []string) {
	s.w.plan.class = wild
	s.node(args[0]).pause(false)
}

func (s *story) nodeGoesOn(args []string) { s.node(args[0]).resume() }

// nodeReadsFirst ends a pause so that the node reads its sockets before its timers fire.
func (s *story) nodeReadsFirst(args []string) {
	h := s.node(args[0])
	backlog := h.backlog
	h.backlog = slices.DeleteFunc(slices.Clone(backlog), func(t task) bool { return t.lane != nil })
	h.resume()
	for _, t := range backlog {
		if t.lane != nil {
			h.do(t)
		}
	}
}

func (s *story) operatorFindsFree(args []string) {
	p := s.active().proc
	p.call(func() {
		if _, err := p.node.ForceRelease(args[0], s.token(args[1])); !errors.Is(err, replication.ErrNotHeld) {
			s.fail("the release returned %v, want %v", err, replication.ErrNotHeld)
		}
	})
}

func (s *story) goroutineIsLate(args []string) { s.running(args[0]).nextDelay = s.duration(args[1]) }

func (s *story) clockIsSet(args []string) { s.node(args[0]).wallOffset += s.duration(args[1]) }

func (s *story) diskIsLost(args []string) {
	s.node(args[0]).disk.lose()
	s.w.troubled = true
}

func (s *story) diskFails(args []string) {
	s.node(args[0]).disk.broken = args[1] == "fails"
	s.w.troubled = true
}

func (s *story) cannotHandOff(args []string) {
	wish := replication.Handover{}
	if args[1] != "" {
		wish.To = addr(args[1])
	}
	p := s.running(args[0])
	p.call(func() {
		err := p.node.RequestHandoff(wish)
		known := errors.Is(err, replication.ErrNoSuccessor) || errors.Is(err, replication.ErrNotActive) || errors.Is(err, replication.ErrUnderWay)
		if !known || !strings.Contains(err.Error(), args[2]) {
			s.fail("the handoff of %s returned %v, want an error with %q", args[0], err, args[2])
		}
	})
}

func (s *story) nodeHandsOff(args []string) {
	wish := replication.Handover{}
	if args[1] != "" {
		wish.To = addr(args[1])
	}
	if args[2] != "" {
		wish.Keep = s.duration(args[2])
	}
	p := s.running(args[0])
	p.call(func() {
		if err := p.node.RequestHandoff(wish); err != nil {
			s.fail("%s does not hand off: %v", args[0], err)
		}
	})
}

// nodeHasPeers reloads a node with another list, or makes one that is to start with
// it.
func (s *story) nodeHasPeers(args []string) {
	s.w.plan.class = wild
	list := s.addrs(args[1])
	h := s.w.hostAt(addr(args[0]))
	if h == nil {
		h = s.newNode(addr(args[0]), list)
	}
	h.peers, h.standalone = list, false
	h.reconfigure()
}

// nodeHasNoPeers is nodeHasPeers for a configuration without a cluster.
func (s *story) nodeHasNoPeers(args []string) {
	s.w.plan.class = wild
	h := s.w.hostAt(addr(args[0]))
	if h == nil {
		h = s.newNode(addr(args[0]), nil)
	}
	h.standalone = true
	h.reconfigure()
}
