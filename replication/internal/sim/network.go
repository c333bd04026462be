package sim

import "time"

// network holds the reachability and the delays between machines.
type network struct {
	// blocks[a][b] counts the faults that block packets from a to b. extraDelay[a][b] is added to
	// their latency.
	blocks     [][]int
	extraDelay [][]time.Duration
	// latency is the minimum delay of a packet.
	latency time.Duration
	// stalled counts, for each machine, the faults that drop its node's acknowledgements.
	stalled []int
	// bandwidth limits the links between nodes, in bytes per second.
	bandwidth float64
	pipes     []*pipe
	// socketRoom is how many bytes a node can write to a client without blocking.
	socketRoom int
}

func newNetwork(machines int) network {
	n := network{blocks: make([][]int, machines), extraDelay: make([][]time.Duration, machines), stalled: make([]int, machines)}
	for i := range machines {
		n.blocks[i] = make([]int, machines)
		n.extraDelay[i] = make([]time.Duration, machines)
	}
	return n
}

// blocked reports whether packets from a do not reach b.
func (w *world) blocked(a, b *machine) bool {
	return w.net.blocks[a.index][b.index] > 0 || a.poweredOff || b.poweredOff
}

// partitioned reports whether either direction between a and b is blocked.
func (w *world) partitioned(a, b *machine) bool { return w.blocked(a, b) || w.blocked(b, a) }

// delay returns a random travel time for a packet from a to b.
func (w *world) delay(a, b *machine) time.Duration {
	d := w.net.latency + w.net.extraDelay[a.index][b.index]
	return d + w.between(0, d)
}

// setBlocked adds or removes one block on the path from a to b.
func (w *world) setBlocked(a, b *machine, blocked bool) {
	if blocked {
		w.net.blocks[a.index][b.index]++
		return
	}
	if w.net.blocks[a.index][b.index]--; w.net.blocks[a.index][b.index] == 0 {
		w.flushPipes()
	}
}

// flushPipes delivers the packets that a partition has delayed, and forgets dead pipes.
func (w *world) flushPipes() {
	live := w.net.pipes[:0]
	for _, p := range w.net.pipes {
		if p.dead {
			continue
		}
		live = append(live, p)
		w.after(w.between(0, 2*w.net.latency), p.flush)
	}
	clear(w.net.pipes[len(live):])
	w.net.pipes = live
}

// pipe carries one direction of a connection, in order.
type pipe struct {
	w        *world
	from, to *machine
	inbox    inbox
	packets  []packet
	// freeAt is when the pipe can transmit the next packet.
	freeAt      time.Duration
	lastArrival time.Duration
	dead        bool
	// limited reports whether the network's bandwidth applies.
	limited bool
}

type packet struct {
	at  time.Duration
	run func()
}

func (w *world) newPipe(from, to *machine, limited bool) *pipe {
	p := &pipe{w: w, from: from, to: to, limited: limited}
	w.net.pipes = append(w.net.pipes, p)
	return p
}

// put sends a packet of size bytes. When it arrives, run is called in the receiver's process.
func (p *pipe) put(size int, run func()) {
	if p.dead {
		return
	}
	sent := p.w.now
	if p.limited {
		p.freeAt = max(p.freeAt, p.w.now) + time.Duration(float64(size)/p.w.net.bandwidth*float64(time.Second))
		sent = p.freeAt
	}
	at := max(p.lastArrival, sent+p.w.delay(p.from, p.to))
	p.lastArrival = at
	p.packets = append(p.packets, packet{at, run})
	p.w.after(at-p.w.now, p.flush)
}

// flush delivers the packets that are due.
func (p *pipe) flush() {
	for !p.dead && len(p.packets) > 0 && p.packets[0].at <= p.w.now && !p.w.blocked(p.from, p.to) {
		p.inbox.queue = append(p.inbox.queue, p.packets[0].run)
		p.packets = p.packets[1:]
		p.to.do(task{inbox: &p.inbox})
	}
}

// dropInFlight discards the packets that have not arrived yet.
func (p *pipe) dropInFlight() { p.packets = nil }

// kill closes the pipe and discards all packets, including those that arrived but were not read.
func (p *pipe) kill() {
	p.dead = true
	p.packets, p.inbox.queue = nil, nil
}
