package sim

import (
	"errors"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
)

// transport maintains a node's links in the simulated network. It follows the rules of package
// peer.
type transport struct {
	p          *process
	cfg        peer.Config
	configured bool
	closed     bool
	// slots are ordered by when each peer was first listed.
	slots []*slot
}

// slot holds the link to one peer.
type slot struct {
	t      *transport
	addr   string
	listed bool
	end    *linkEnd
	// dialing is the dial in progress, or nil.
	dialing *dial
	// registered counts the links that the slot has had.
	registered int
	// shortLinks counts consecutive links that ended within the redial interval.
	shortLinks int
}

// These errors end a link or a dial.
var (
	errReset     = errors.New("connection reset by peer")
	errEOF       = errors.New("EOF")
	errTimedOut  = errors.New("dial timed out")
	errRejected  = errors.New("the peer rejected this node")
	errDialFault = errors.New("bad name or certificate")
	errReplaced  = errors.New("replaced by a newer link")
	errUnlisted  = errors.New("no longer a peer")
)

// Configure implements engine.Transport.
func (t *transport) Configure(cfg peer.Config) {
	if t.closed {
		return
	}
	moved := t.configured && cfg.Self != t.cfg.Self
	t.cfg, t.configured = cfg, true
	for _, s := range t.slots {
		if s.listed && (moved || !slices.Contains(cfg.Peers, s.addr)) {
			s.unlist(errUnlisted)
		}
	}
	for _, addr := range cfg.Peers {
		if addr == "" || addr == cfg.Self {
			continue
		}
		s := t.slot(addr)
		if s == nil {
			s = &slot{t: t, addr: addr}
			t.slots = append(t.slots, s)
		}
		if !s.listed {
			s.listed, s.shortLinks = true, 0
			t.p.host.soon(s.dial)
		}
	}
}

// Redial implements engine.Transport.
func (t *transport) Redial(addr string) {
	if s := t.slot(addr); s != nil && s.end == nil {
		s.dialing = nil
		t.p.host.soon(s.dial)
	}
}

// Accept implements engine.Transport. Simulated links never arrive as client connections.
func (t *transport) Accept(net.Conn, []byte) error { return errRejected }

// Close implements engine.Transport.
func (t *transport) Close() {
	t.closed = true
	for _, s := range t.slots {
		s.unlist(errUnlisted)
	}
}

func (t *transport) slot(addr string) *slot {
	for _, s := range t.slots {
		if s.addr == addr {
			return s
		}
	}
	return nil
}

func (s *slot) unlist(why error) {
	s.listed = false
	s.dialing = nil
	if s.end != nil {
		s.end.Close(why)
	}
}

// abandon drops the links of a process that has ended.
func (t *transport) abandon(powerLoss bool) {
	t.closed = true
	for _, s := range t.slots {
		s.listed, s.dialing = false, nil
		if e := s.end; e != nil {
			e.state = linkDown
			s.end = nil
			e.other.peerDied(powerLoss)
		}
	}
}

// dial is one attempt to make a link.
type dial struct{ finished bool }

func (s *slot) dial() {
	t := s.t
	if t.p.dead || t.closed || !s.listed || s.end != nil || s.dialing != nil {
		return
	}
	w, me := t.p.host.w, &t.p.host.machine
	d := &dial{}
	s.dialing = d
	registered := s.registered
	t.p.host.newTimer(t.cfg.Timeout, func() { s.failed(d, registered, peer.Silent, errTimedOut) })
	target := w.hostAt(s.addr)
	if target == nil || w.partitioned(me, &target.machine) {
		return
	}
	w.after(w.delay(me, &target.machine), func() {
		if w.partitioned(me, &target.machine) {
			return
		}
		if why := t.p.host.dialFaultTo(target); why != 0 {
			t.p.host.do(task{run: func() { s.failed(d, registered, why, errDialFault) }})
			return
		}
		if target.proc == nil {
			w.after(w.delay(&target.machine, me), func() {
				t.p.host.do(task{run: func() { s.failed(d, registered, peer.Refused, syscall.ECONNREFUSED) }})
			})
			return
		}
		target.do(task{run: func() { s.handshake(d, registered, target) }})
	})
}

func (h *host) dialFaultTo(target *host) peer.Failure {
	if h.dialFault == peer.Rejected {
		return peer.Rejected
	}
	return target.dialFault
}

// handshake runs on the target when the dialer's hello arrives. It accepts or rejects the link.
func (s *slot) handshake(d *dial, registered int, target *host) {
	t := s.t
	w := t.p.host.w
	q := target.proc
	if d.finished || t.p.dead || q == nil || q.dead {
		return
	}
	reject := func(why peer.Failure, err error) {
		w.after(w.delay(&target.machine, &t.p.host.machine), func() {
			t.p.host.do(task{run: func() { s.failed(d, registered, why, err) }})
		})
	}
	if q.transport == nil || !q.transport.configured || q.transport.closed {
		reject(peer.Silent, errEOF)
		return
	}
	theirs := q.transport.slot(t.p.host.addr)
	if theirs == nil || !theirs.listed {
		reject(peer.Unlisted, errRejected)
		return
	}
	mine, other := w.newLink(s, theirs)
	if !theirs.register(other) {
		// The link is a duplicate: the dialer already has one, or soon will.
		mine.state, other.state = linkDown, linkDown
		reject(0, errReplaced)
		return
	}
	other.out.put(0, func() { mine.established(d) })
}

// failed ends a dial and schedules the next. It reports the failure to the node, unless a link has
// existed since the dial began.
func (s *slot) failed(d *dial, registered int, why peer.Failure, err error) {
	t := s.t
	if d.finished || s.dialing != d || t.p.dead {
		d.finished = true
		return
	}
	d.finished = true
	s.dialing = nil
	if why != 0 && s.end == nil && s.registered == registered && s.listed {
		t.p.host.w.countDialFailure(s.addr, why)
		t.p.call(func() { t.p.events.DialFailed(s.addr, why, err) })
	}
	s.redialLater()
}

// redialLater schedules a dial after the redial interval, with jitter.
func (s *slot) redialLater() {
	if s.t.p.dead || !s.listed || s.t.closed {
		return
	}
	w := s.t.p.host.w
	pause := time.Duration(float64(s.t.cfg.Redial) * (0.8 + 0.4*w.rand.Float64()))
	s.t.p.host.newTimer(pause, s.dial)
}

// register makes e the slot's link and returns true, unless the existing link takes precedence.
func (s *slot) register(e *linkEnd) bool {
	if old := s.end; old != nil {
		if !e.supersedes(old) {
			return false
		}
		old.end(errReplaced, true)
	}
	s.end = e
	s.registered++
	e.begin()
	return true
}

func (e *linkEnd) supersedes(old *linkEnd) bool {
	w := e.slot.t.p.host.w
	switch {
	case old.state != linkUp, e.outbound == old.outbound, e.peerBoot != old.peerBoot:
		return true
	case w.now-old.lastReceived > 2*e.slot.t.cfg.Redial:
		return true
	}
	return e.outbound == (e.slot.t.p.host.addr < e.slot.addr)
}
