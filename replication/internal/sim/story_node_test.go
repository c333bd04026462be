package sim

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/config"
)

// This file has the story steps that configure, start, stop and disturb nodes.

// names splits a list such as "a, b and c".
func names(text string) []string {
	return strings.Split(strings.ReplaceAll(text, " and ", ", "), ", ")
}

// addr returns the address of the named node.
func addr(name string) string { return name + ":7301" }

func (s *story) addrs(text string) (list []string) {
	for _, name := range names(text) {
		list = append(list, addr(name))
	}
	return list
}

// node returns the host with this name.
func (s *story) node(name string) *host {
	h := s.w.hostAt(addr(name))
	if h == nil {
		s.fail("there is no node %s", name)
	}
	return h
}

// newNode adds a host without starting its node.
func (s *story) newNode(addr string, peers []string) *host {
	h := &host{addr: addr, disk: newStorage(), options: s.options, peers: peers, member: true}
	h.machine = s.newMachine(strings.TrimSuffix(addr, ":7301"))
	s.w.hosts = append(s.w.hosts, h)
	return h
}

// optionsAre sets the options of the nodes that are created later.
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

func (s *story) nodeHasSecret(args []string) {
	h := s.node(args[0])
	h.secret = args[1]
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
		case "max_lease":
			o.MaxLease = s.duration(value)
		case "request_lease":
			o.RequestLease = s.duration(value)
		case "reconnect_grace":
			o.ReconnectGrace = s.duration(value)
		case "max_keys":
			o.MaxKeys = s.number(value)
		case "max_connections":
			o.MaxConnections, o.FixedMaxConnections = s.number(value), true
		case "memory":
			o.Memory = int64(s.number(value))
		case "max_waiters_per_key":
			o.MaxWaitersPerKey = s.number(value)
		case "identities", "release", "readers", "quota", "limit":
			o.Access = s.rulesWith(name, strings.Fields(value))
		case "monitor":
			monitor := config.Monitor{}
			for _, key := range strings.Fields(value) {
				monitor[key] = 0
			}
			o.Monitor = &monitor
		case "replication":
			o.Sync = value == "sync"
		case "journal":
			o.Journal = replication.JournalMode(slices.Index(config.JournalModes, value))
		default:
			s.fail("there is no option %q", option)
		}
	}
	if err := o.Validate(); err != nil {
		s.fail("%v", err)
	}
}

// clusterIs starts the nodes and waits until the first is active and the others are in sync.
func (s *story) clusterIs(args []string) {
	s.w.peers = s.addrs(args[0])
	for _, addr := range s.w.peers {
		s.newNode(addr, s.w.peers).boot()
	}
	s.w.until("one-active", 3*s.options.FailureTimeout, s.w.unsettled)
}

func (s *story) running(name string) *process {
	p := s.node(name).proc
	if p == nil {
		s.fail("%s is not running", name)
	}
	return p
}

func (s *story) active() *host {
	active := s.w.active()
	if active == nil {
		s.fail("no node is active")
	}
	return active
}

func (s *story) nodeDies(args []string) { s.node(args[0]).crash(false) }

func (s *story) nodeLosesPower(args []string) { s.node(args[0]).crash(true) }

func (s *story) nodeIsStopped(args []string) {
	h := s.node(args[0])
	h.stop(nil)
	s.w.until("stop", 2*shutdownTimeout, func() string {
		if h.proc != nil {
			return h.name + " is still running"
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
	p.host.newTimer(slowStop, func() { p.host.awaitStop(p, p.host.mono()+shutdownTimeout, nil) })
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

func (s *story) nodeResumes(args []string) { s.node(args[0]).resume() }

// nodeReadsFirst ends a pause so that the node reads its sockets before its timers fire.
func (s *story) nodeReadsFirst(args []string) {
	h := s.node(args[0])
	backlog := h.backlog
	h.backlog = slices.DeleteFunc(slices.Clone(backlog), func(t task) bool { return t.inbox != nil })
	h.resume()
	for _, t := range backlog {
		if t.inbox != nil {
			h.do(t)
		}
	}
}

func (s *story) operatorFindsFree(args []string) {
	s.forceReleaseFails(s.active().proc, args[0], args[1], replication.ErrNotHeld)
}

func (s *story) operatorCannotRelease(args []string) {
	s.forceReleaseFails(s.running(args[2]), args[0], args[1], replication.ErrNotActive)
}

func (s *story) forceReleaseFails(p *process, key, token string, want error) {
	p.call(func() {
		if _, err := p.node.ForceRelease(key, s.token(token)); !errors.Is(err, want) {
			s.fail("the release returned %v, want %v", err, want)
		}
	})
}

func (s *story) goroutineIsLate(args []string) { s.running(args[0]).nextDelay = s.duration(args[1]) }

func (s *story) clockJumps(args []string) { s.node(args[0]).wallOffset += s.duration(args[1]) }

func (s *story) diskIsLost(args []string) {
	s.node(args[0]).disk.wipe()
	s.w.diskFailed = true
}

func (s *story) diskFails(args []string) {
	s.node(args[0]).disk.setBroken(args[1] == "fails")
	s.w.diskFailed = true
}

func (s *story) cannotHandOff(args []string) {
	request := replication.HandoffRequest{}
	if args[1] != "" {
		request.To = addr(args[1])
	}
	p := s.running(args[0])
	p.call(func() {
		err := p.node.RequestHandoff(request)
		known := errors.Is(err, replication.ErrNoSuccessor) || errors.Is(err, replication.ErrNotActive) ||
			errors.Is(err, replication.ErrUnderWay)
		if !known || !strings.Contains(err.Error(), args[2]) {
			s.fail("the handoff of %s returned %v, want an error with %q", args[0], err, args[2])
		}
	})
}

func (s *story) nodeHandsOff(args []string) {
	request := replication.HandoffRequest{}
	if args[1] != "" {
		request.To = addr(args[1])
	}
	if args[2] != "" {
		request.Keep = s.duration(args[2])
	}
	p := s.running(args[0])
	p.call(func() {
		if err := p.node.RequestHandoff(request); err != nil {
			s.fail("%s rejected the handoff: %v", args[0], err)
		}
	})
}

// nodeHasPeers reloads a node with a new peers list. An unknown node is created but not started.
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
