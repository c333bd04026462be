package sim

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
)

// state is how far an end of a link has got.
type state uint8

const (
	pending state = iota
	up
	down
)

// widest is how many bytes may be under way on a link at most. A quarter of that is
// taken from the node at a time.
const widest = 32 << 10

// linkEnd is one node's end of a link. It implements replication.Link.
type linkEnd struct {
	w     *world
	slot  *slot
	other *linkEnd
	out   *pipe
	dial  *dial
	// mine: this side has dialled. life is the peer's.
	mine  bool
	life  int
	state state
	// waking: a pull is planned. flying is how many bytes are under way, more
	// whether the node has more than may be.
	waking  bool
	flying  int
	more    bool
	closing bool
	heard   time.Duration
	since   time.Duration
	// copies is what the trace has seen of snapshots on the link.
	copies copying
}

// newLink makes both ends of a link that nobody knows of yet.
func (w *world) newLink(dialler, acceptor *slot) (mine, theirs *linkEnd) {
	a, b := dialler.t.p.host, acceptor.t.p.host
	mine = &linkEnd{w: w, slot: dialler, mine: true, life: b.lives}
	theirs = &linkEnd{w: w, slot: acceptor, life: a.lives}
	mine.other, theirs.other = theirs, mine
	mine.out = w.newPipe(&a.machine, &b.machine, true)
	theirs.out = w.newPipe(&b.machine, &a.machine, true)
	return mine, theirs
}

// established is for the dialler's end, when the peer has accepted.
func (e *linkEnd) established(d *dial) {
	s := e.slot
	if s.dialling == d {
		s.dialling = nil
	}
	late := d.over
	d.over = true
	if e.state != pending || s.t.p.dead {
		return
	}
	if late || !s.listed || s.t.closed || !s.claim(e) {
		e.state = down
		e.out.put(0, func() { e.other.end(errEOF, false) })
		s.later()
	}
}

// begin tells the node that the link is up.
func (e *linkEnd) begin() {
	e.state = up
	e.heard, e.since = e.w.now, e.w.now
	p := e.slot.t.p
	e.w.tracef("%s: link up with %s", p.host.name, e.slot.addr)
	p.call(func() { p.events.Up(e) })
}

// Addr implements replication.Link.
func (e *linkEnd) Addr() string { return e.slot.addr }

// Wake implements replication.Link.
func (e *linkEnd) Wake() {
	if !e.waking && e.state != down {
		e.waking = true
		e.slot.t.p.host.soon(e.pump)
	}
}

// WakeSoon implements replication.Link.
func (e *linkEnd) WakeSoon() { e.Wake() }

// Send implements replication.Link.
func (e *linkEnd) Send() { e.Wake() }

// Answer implements replication.Link.
func (e *linkEnd) Answer() { e.Wake() }

// Close implements replication.Link.
func (e *linkEnd) Close(why error) {
	if e.closing {
		return
	}
	e.closing = true
	e.slot.t.p.host.soon(func() { e.end(why, true) })
}

// pump sends what the node has, as long as there is room.
func (e *linkEnd) pump() {
	e.waking = false
	p := e.slot.t.p
	for !p.dead && e.state == up && !e.closing {
		if e.more = e.flying >= e.w.plan.window; e.more {
			return
		}
		var frames []byte
		p.call(func() { frames = p.events.Pull(e, nil, e.w.plan.window/4) })
		if len(frames) == 0 {
			return
		}
		for len(frames) > 0 && e.state == up {
			size := int(binary.BigEndian.Uint32(frames)) + 4
			e.send(frames[4:size])
			frames = frames[size:]
		}
	}
}

func (e *linkEnd) send(frame []byte) {
	if oplog.Kind(frame[0]) == oplog.Ack && e.w.net.stalled[e.slot.t.p.host.index] > 0 {
		return
	}
	size := len(frame) + 4
	e.flying += size
	if e.w.tracing {
		e.w.tracef("%s sends %s: %s", e.slot.t.p.host.name, e.slot.addr, frameText(frame))
	}
	e.w.sending(e, frame)
	e.out.put(size, func() {
		e.flying -= size
		if e.more {
			e.more = false
			e.Wake()
		}
		e.other.receive(frame)
	})
}

// frameText is a frame for people to read.
func frameText(frame []byte) string {
	if oplog.Kind(frame[0]) == oplog.Control {
		return string(frame[:min(len(frame), 1000)])
	}
	return fmt.Sprintf("%c %x (%d bytes)", frame[0], frame[1:min(len(frame), 24)], len(frame))
}

// receive hands a frame to the node.
func (e *linkEnd) receive(frame []byte) {
	p := e.slot.t.p
	if e.state != up || p.dead || e.closing {
		return
	}
	e.heard = e.w.now
	e.w.mix(uint64(len(frame)), uint64(frame[0]))
	e.w.arrived(e, frame)
	var err error
	p.call(func() { err = p.events.Frame(e, frame) })
	if err != nil {
		e.w.fail("protocol", "%s does not take a frame of %s: %v", p.host.name, e.slot.addr, err)
	}
}

// end is the end of the link at this side. The other one is told, if it is not the
// one that tells.
func (e *linkEnd) end(why error, tell bool) {
	if e.state == down {
		return
	}
	was := e.state
	e.state = down
	if tell {
		e.out.put(0, func() { e.other.end(errEOF, false) })
	}
	s := e.slot
	p := s.t.p
	if was != up || p.dead {
		return
	}
	current := s.end == e
	if current {
		s.end = nil
	}
	e.w.tracef("%s: link down with %s: %v", p.host.name, e.slot.addr, why)
	e.w.linkEnded(e, why)
	p.call(func() { p.events.Down(e, why) })
	if !current {
		return
	}
	s.hasty++
	if e.w.now-e.since >= s.t.cfg.Redial {
		s.hasty = 0
	}
	if s.hasty > 3 {
		s.hasty = 3
		s.later()
	} else if s.listed && s.end == nil {
		p.host.soon(s.dial)
	}
}

// orphaned is for an end whose process is no more. A machine that is off says
// nothing.
func (e *linkEnd) orphaned(vanished bool) {
	pipe := e.other.out
	if vanished {
		pipe.lose()
		return
	}
	if e.w.chance(0.5) {
		pipe.lose()
	}
	pipe.put(0, func() { e.end(errReset, false) })
}

// sever breaks a link: what is under way in each direction arrives or does not.
func (e *linkEnd) sever() {
	for _, side := range []*linkEnd{e, e.other} {
		if e.w.chance(0.5) {
			side.out.lose()
		}
		other := side.other
		side.out.put(0, func() { other.end(errReset, true) })
	}
}
