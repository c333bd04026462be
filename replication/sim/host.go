package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/role"
)

// host is a machine that a node runs on, or may run on.
type host struct {
	machine
	addr    string
	disk    *storage
	proc    *process
	options replication.Options
	// peers is the list in its configuration.
	peers []string
	// lives counts its processes; crashes those that ended without a stop.
	lives, crashes int
	// conflicts are those that its nodes have reported.
	conflicts []conflict
	// notTakenUp are the keys that its nodes have named last, as locks that are lost.
	notTakenUp []string
	// member: it belongs to the cluster. Others are spare.
	member bool
	// standalone reports whether the node is configured without a cluster.
	standalone bool
}

// process is one life of a node.
type process struct {
	host      *host
	life      int
	node      *replication.Node
	events    replication.LinkEvents
	transport *transport
	log       *zap.Logger
	dead      bool
	// stopping: a planned stop is under way.
	stopping bool
	// changed: the node has said that its role changed, in this step.
	changed bool
	serving bool
	// fed is the client connection whose bytes the node deals with just now.
	fed *socket
	// sweeping: the node does its housekeeping just now.
	sweeping bool
	// aware: it has been active, or known who is.
	aware bool
	// unaware: it was paused for long, and has not noticed yet.
	unaware bool
	reign   *reign
	role    role.Role
	// generation is the one it had or followed when its role changed last.
	generation uint64
	// handing is the handoff that the node gives last; frozen: it has just begun.
	handing *handing
	frozen  bool
	sockets []*socket
	// goroutines counts the goroutines that the node has started and that have not ended.
	goroutines int
	// nextDelay is how late its next goroutine starts. Only stories set it.
	nextDelay time.Duration
	// closing gets a value for each connection that the node cuts while it ends.
	closing chan struct{}
}

// call lets the node do something, and looks at what came of it.
func (p *process) call(f func()) {
	if p.dead {
		return
	}
	p.host.w.steps++
	f()
	p.host.w.afterStep(p)
}

// task is something that the process does when its machine runs.
func (p *process) task(f func()) task { return task{run: func() { p.call(f) }} }

func (p *process) world() replication.World {
	h := p.host
	return replication.World{
		Clock: func() (time.Duration, time.Time) { return h.mono(), h.wall() },
		AfterFunc: func(d time.Duration, f func()) replication.Timer {
			t := h.newTimer(d, func() { p.call(f) })
			t.ofNode = true
			return t
		},
		Go: p.spawn,
		Links: func(events replication.LinkEvents) replication.Transport {
			p.events = events
			p.transport = &transport{p: p}
			return p.transport
		},
		Decided: func(e *lockcore.Effect) { h.w.decided(p, e) },
		LogTail: h.w.plan.logTail,
	}
}

// spawn runs a goroutine of the node.
func (p *process) spawn(f func()) {
	p.goroutines++
	run := func() {
		p.call(f)
		p.goroutines--
	}
	if p.nextDelay == 0 {
		p.host.soon(run)
		return
	}
	p.host.newTimer(p.nextDelay, run)
	p.nextDelay = 0
}

func (h *host) env(log *zap.Logger) replication.Env {
	env := replication.Env{Options: h.options, Storage: h.disk, Prefix: "node-", Log: log}
	if h.standalone {
		return env
	}
	env.Cluster = replication.Cluster{Advertise: h.addr, Peers: h.peers, Secrets: []string{"secret"}}
	return env
}

// boot starts the node on a host that is on and has none.
func (h *host) boot() {
	if h.proc != nil || h.vanished {
		return
	}
	if !h.standalone && !slices.Contains(h.peers, h.addr) {
		h.peers = h.w.peers
	}
	h.lives++
	p := &process{host: h, life: h.lives}
	h.proc = p
	h.w.tracef("%s starts (life %d)", h.name, p.life)
	p.log = h.w.logger(p)
	p.node = replication.NewNodeIn(p.world())
	p.call(func() {
		if err := p.node.Start(context.Background(), h.env(p.log)); err != nil {
			h.w.fail("start", "%s: %v", h.name, err)
		}
	})
	p.housekeep()
}

// housekeep lets the node do once a second what is done in the background.
func (p *process) housekeep() {
	p.host.newTimer(time.Second, func() {
		if p.dead {
			return
		}
		p.sweeping = true
		p.call(p.node.Housekeep)
		p.sweeping = false
		p.housekeep()
	})
}

// resume lets the host's process go on.
func (h *host) resume() {
	if h.proc != nil && h.paused && h.mono()-h.pausedAt > h.options.FailureTimeout {
		h.proc.unaware = true
	}
	h.machine.resume()
}

// reconfigure is a reload.
func (h *host) reconfigure() {
	if p := h.proc; p != nil && !p.stopping {
		h.do(p.task(func() { p.node.Reconfigure(h.env(p.log)) }))
	}
}

// end drops the process. Its machine does nothing more for it.
func (p *process) end() {
	if p.dead {
		return
	}
	p.dead, p.serving = true, false
	p.host.w.endReign(p)
	p.host.proc = nil
	p.host.w.remembers()
	p.host.forget()
	p.host.paused = false
	if p.host.suspended {
		p.host.suspended, p.host.since = false, p.host.w.now
	}
}

// crash ends the process without a word. If the machine is gone with it, nobody is
// told.
func (h *host) crash(vanish bool) {
	p := h.proc
	h.w.tracef("%s crashes (vanishes: %t)", h.name, vanish)
	if p != nil {
		h.crashes++
		if r := p.reign; r != nil && h.w.now-r.since < storingTime {
			h.w.troubled = true
		}
		p.end()
		if p.transport != nil {
			p.transport.abandon(vanish)
		}
		for _, s := range p.sockets {
			s.serverGone(vanish)
		}
	}
	h.vanished = h.vanished || vanish
	if vanish {
		h.forget()
	}
}

// storingTime is within what time after a node became active its generation may not
// be in its storage yet.
const storingTime = 20 * time.Millisecond

// powerOn lets a machine that had vanished be there again. Who still has a
// connection to it finds out.
func (h *host) powerOn() {
	if !h.vanished {
		return
	}
	h.vanished = false
	h.w.resetLost(h)
}

// stop is a planned one: the node hands off if it can, and says goodbye.
func (h *host) stop(then func()) {
	p := h.proc
	if p == nil || p.stopping {
		return
	}
	p.stopping = true
	h.w.tracef("%s is stopped", h.name)
	h.do(p.task(func() {
		p.node.BeginShutdown()
		h.await(p, h.mono()+shutdownTimeout, then)
	}))
}

// shutdownTimeout is what the configuration has for it.
const shutdownTimeout = 5 * time.Second

// await finishes a stop once the node has nothing to wait for.
func (h *host) await(p *process, until time.Duration, then func()) {
	if p.node.Leaving() && h.mono() < until {
		h.newTimer(10*time.Millisecond, func() { p.call(func() { h.await(p, until, then) }) })
		return
	}
	p.finishShutdown()
	p.checkStopped()
	h.w.tracef("%s has stopped", h.name)
	p.end()
	if p.transport != nil {
		p.transport.abandon(false)
	}
	for _, s := range p.sockets {
		s.serverGone(false)
	}
	if then != nil {
		then()
	}
}

// finishShutdown has the node close its connections, which it waits for: they are
// ended here meanwhile. Nobody else does anything while either side does.
func (p *process) finishShutdown() {
	open := p.openSockets()
	if known := p.node.Stats().Connections; known > len(open) {
		// The stop would wait for the leaked connections for ever.
		p.host.w.fail("conservation", "%s counts %d connections, and %d are open", p.host.name, known, len(open))
		return
	}
	p.closing = make(chan struct{}, 4*len(open)+1)
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.node.FinishShutdown()
	}()
	for range open {
		select {
		case <-p.closing:
		case <-done:
		}
	}
	closing := p.closing
	p.closing = nil
	for _, s := range open {
		s.conn.End()
	}
	<-done
	close(closing)
	for _, s := range open {
		s.shut()
	}
}

// openSockets are the connections that the node has.
func (p *process) openSockets() (open []*socket) {
	for _, s := range p.sockets {
		if s.conn != nil && !s.closed {
			open = append(open, s)
		}
	}
	return open
}

// handoff is an operator's wish.
func (h *host) handoff(to string, keep time.Duration) {
	p := h.proc
	if p == nil || p.stopping {
		return
	}
	h.do(p.task(func() {
		err := p.node.RequestHandoff(replication.Handover{To: to, Keep: keep})
		h.w.tracef("%s is asked to hand off to %q: %v", h.name, to, err)
		if err != nil && !errors.Is(err, replication.ErrNotActive) && !errors.Is(err, replication.ErrNoSuccessor) {
			h.w.count(sometimesHandoffRefused)
		}
	}))
}
