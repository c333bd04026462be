package sim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quorum"
)

// linkState is the state of one end of a link.
type linkState uint8

const (
	linkPending linkState = iota
	linkUp
	linkDown
)

// maxWindow is the largest number of bytes in flight on a link. A link pulls a quarter of its
// window from the node at a time.
const maxWindow = 32 << 10

// linkEnd is one node's end of a link. It implements peer.Conn.
type linkEnd struct {
	w     *world
	slot  *slot
	other *linkEnd
	out   *pipe
	// outbound reports whether this side dialed. peerBoot identifies the peer's process.
	outbound bool
	peerBoot int
	state    linkState

	pumpScheduled bool
	inFlight      int // bytes
	windowFull    bool
	closing       bool
	lastReceived  time.Duration
	upSince       time.Duration
	// withheld is the last acknowledgement, if a fault has kept it back.
	withheld []byte
	// progress records the replication frames seen on the link.
	progress copyProgress
	// decoder reads the frames that this end sends. message is the Raft message of the last one, or nil.
	decoder quorum.Decoder
	cluster uint64
	message *pb.Message
}

// newLink returns both ends of a pending link.
func (w *world) newLink(dialer, acceptor *slot) (mine, theirs *linkEnd) {
	a, b := dialer.t.p.host, acceptor.t.p.host
	mine = &linkEnd{w: w, slot: dialer, outbound: true, peerBoot: b.boots}
	theirs = &linkEnd{w: w, slot: acceptor, peerBoot: a.boots}
	mine.other, theirs.other = theirs, mine
	mine.out = w.newPipe(&a.machine, &b.machine, true)
	theirs.out = w.newPipe(&b.machine, &a.machine, true)
	return mine, theirs
}

// established completes a dial at the dialing end, after the peer has accepted it.
func (e *linkEnd) established(d *dial) {
	s := e.slot
	if s.dialing == d {
		s.dialing = nil
	}
	late := d.finished
	d.finished = true
	if e.state != linkPending || s.t.p.dead {
		return
	}
	if late || !s.listed || s.t.closed || !s.register(e) {
		e.state = linkDown
		e.out.put(0, func() { e.other.end(errEOF, false) })
		s.redialLater()
	}
}

// begin reports the link to the node as up.
func (e *linkEnd) begin() {
	e.state = linkUp
	e.lastReceived, e.upSince = e.w.now, e.w.now
	p := e.slot.t.p
	e.w.tracef("%s: link up with %s", p.host.name, e.slot.addr)
	p.call(func() { p.events.Up(e) })
}

// Addr implements peer.Conn.
func (e *linkEnd) Addr() string { return e.slot.addr }

// Wake implements peer.Conn.
func (e *linkEnd) Wake() {
	if !e.pumpScheduled && e.state != linkDown {
		e.pumpScheduled = true
		e.slot.t.p.host.soon(e.pump)
	}
}

// WakeSoon implements peer.Conn.
func (e *linkEnd) WakeSoon() { e.Wake() }

// Send implements peer.Conn.
func (e *linkEnd) Send() { e.Wake() }

// Answer implements peer.Conn.
func (e *linkEnd) Answer() { e.Wake() }

// Offer implements peer.Conn. The simulator runs all work for a disk itself.
func (*linkEnd) Offer(func(), time.Duration) (taken bool) { return false }

// Close implements peer.Conn.
func (e *linkEnd) Close(why error) {
	if e.closing {
		return
	}
	e.closing = true
	e.slot.t.p.host.soon(func() { e.end(why, true) })
}

// pump sends the node's pending frames until the window is full.
func (e *linkEnd) pump() {
	e.pumpScheduled = false
	p := e.slot.t.p
	for !p.dead && e.state == linkUp && !e.closing {
		if e.windowFull = e.inFlight >= e.w.plan.window; e.windowFull {
			return
		}
		var frames []byte
		p.call(func() { frames = p.events.Pull(e, nil, e.w.plan.window/4) })
		if len(frames) == 0 {
			return
		}
		for len(frames) > 0 && e.state == linkUp {
			size := int(binary.BigEndian.Uint32(frames)) + 4
			e.send(frames[4:size])
			frames = frames[size:]
		}
	}
}

// withholds reports whether a fault keeps an acknowledgement back. The last one leaves when the fault is
// over, because a connection loses no frames, and an idle standby sends no further one.
func (e *linkEnd) withholds(ack []byte) bool {
	if e.w.net.stalled[e.slot.t.p.host.index] == 0 {
		e.withheld = nil
		return false
	}
	if e.withheld == nil {
		e.w.after(e.w.plan.options.FailureTimeout, func() {
			last := e.withheld
			if e.withheld = nil; last != nil && e.state == linkUp && !e.slot.t.p.dead {
				e.send(last)
			}
		})
	}
	e.withheld = slices.Clone(ack)
	return true
}

func (e *linkEnd) send(frame []byte) {
	if oplog.Kind(frame[0]) == oplog.Ack && e.withholds(frame) {
		return
	}
	size := len(frame) + 4
	e.inFlight += size
	e.cluster, e.message = e.readRaft(frame)
	if e.w.tracing {
		e.w.tracef("%s sends %s: %s", e.slot.t.p.host.name, e.slot.addr, e.frameText(frame))
	}
	e.w.observeSend(e, frame)
	e.out.put(size, func() {
		e.inFlight -= size
		if e.windowFull {
			e.windowFull = false
			e.Wake()
		}
		e.other.receive(frame)
	})
}

// frameText formats the frame that is being sent for the trace.
func (e *linkEnd) frameText(frame []byte) string {
	if oplog.Kind(frame[0]) == oplog.Control {
		return string(frame[:min(len(frame), 1000)])
	}
	if e.message != nil {
		return raftText(e.message)
	}
	return fmt.Sprintf("%c %x (%d bytes)", frame[0], frame[1:min(len(frame), 24)], len(frame))
}

// receive hands a frame to the node.
func (e *linkEnd) receive(frame []byte) {
	p := e.slot.t.p
	if e.state != linkUp || p.dead || e.closing {
		return
	}
	e.lastReceived = e.w.now
	e.w.mix(uint64(len(frame)), uint64(frame[0]))
	e.w.observeArrival(e, frame)
	var err error
	blocked := len(p.blocked)
	p.call(func() { err = p.events.Frame(e, frame) })
	if len(p.blocked) > blocked {
		e.w.fail("responsive", "%s waits for its disk while it reads the link with %s", p.host.name, e.slot.addr)
	}
	if err != nil {
		e.w.fail("protocol", "%s rejects a frame from %s: %v", p.host.name, e.slot.addr, err)
	}
}

// end takes this end of the link down and schedules a redial. If notify is set, the other end
// receives an EOF.
func (e *linkEnd) end(why error, notify bool) {
	if e.state == linkDown {
		return
	}
	was := e.state
	e.state = linkDown
	if notify {
		e.out.put(0, func() { e.other.end(errEOF, false) })
	}
	s := e.slot
	p := s.t.p
	if was != linkUp || p.dead {
		return
	}
	current := s.end == e
	if current {
		s.end = nil
	}
	e.w.tracef("%s: link down with %s: %v", p.host.name, e.slot.addr, why)
	e.w.observeLinkDown(e, why)
	p.call(func() { p.events.Down(e, why) })
	if !current {
		return
	}
	s.shortLinks++
	if e.w.now-e.upSince >= s.t.cfg.Redial {
		s.shortLinks = 0
	}
	if s.shortLinks > 3 {
		s.shortLinks = 3
		s.redialLater()
	} else if s.listed && s.end == nil {
		p.host.soon(s.dial)
	}
}

// peerDied resets the link after the peer's process has ended. After a power loss, the link only
// goes silent.
func (e *linkEnd) peerDied(powerLoss bool) {
	pipe := e.other.out
	if powerLoss {
		pipe.dropInFlight()
		return
	}
	if e.w.chance(0.5) {
		pipe.dropInFlight()
	}
	pipe.put(0, func() { e.end(errReset, false) })
}

// reset breaks the link. In each direction, the frames in flight may be lost.
func (e *linkEnd) reset() {
	for _, side := range []*linkEnd{e, e.other} {
		if e.w.chance(0.5) {
			side.out.dropInFlight()
		}
		other := side.other
		side.out.put(0, func() { other.end(errReset, true) })
	}
}
