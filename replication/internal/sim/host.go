package sim

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/internal/spans"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/memstorage"
)

// host is a machine that can run a node.
type host struct {
	machine
	addr    string
	disk    *storage
	proc    *process
	options replication.Options
	// peers is the peers list in the host's configuration.
	peers []string
	// secret overrides the common secret. Simulated links come up regardless of it.
	secret string
	// dialFault is how every dial of the host fails, or 0. A rejected host's own dials fail too.
	dialFault peer.Failure
	// boots counts the processes started, and crashes those that ended without a planned stop.
	boots, crashes int
	powerLosses    uint64
	// stoppedLastAt is the time of the planned stop of a node that was active until then, or 0.
	stoppedLastAt time.Duration
	// conflicts are the conflicts that the host's nodes have logged.
	conflicts []conflict
	// notRestored holds the keys of the latest stored-locks-lost event.
	notRestored []string
	// member reports whether the host belongs to the cluster. Other hosts are spares.
	member bool
	// standalone reports whether the node is configured without a cluster.
	standalone bool
	// diskBusyUntil delays the disk work of a quorum's node, and tear waits for that work.
	diskBusyUntil time.Duration
	tear          *tear
	// damaged reports whether the journal was damaged under the running node.
	damaged bool
	// onAccess runs before each access to the disk, unless it is nil.
	onAccess func(op, name string)
}

// process is one run of a node, from its start to its stop or crash.
type process struct {
	host      *host
	node      *replication.Node
	events    peer.Handler
	transport *transport
	log       *zap.Logger
	dead      bool
	// stopping is set once a planned stop has begun.
	stopping bool
	// reloading is set during a reload.
	reloading bool
	// logged is set if the node has logged in this step, so its role may have changed.
	logged  bool
	serving bool
	// running is the current step if it can block, and blocked are the steps that wait.
	running *coroutine
	blocked []*coroutine
	// sleeping counts the blocked steps that wait for a slow sync. retryDue reports whether the timeline has
	// the next attempt of the others.
	sleeping int
	retryDue bool
	// skipsSyncTime is set during the start and the last phase of a stop, which must be single steps.
	skipsSyncTime bool
	stepContext
	// merging is the token of the other node's grant that caused the current decision, or 0.
	merging uint64
	// knewActive is set once the node has been active or has known an active node.
	knewActive bool
	// manifestFailed is set once the node has warned that it cannot write its manifest.
	manifestFailed bool
	// pauseUnnoticed is set from the end of a long pause until the node detects the pause.
	pauseUnnoticed bool
	term           *term
	role           role.Role
	// reign is nil unless the chronicle counts the node as active.
	reign *spans.Span
	// generation is the node's generation when its status was last read.
	generation uint64
	// handoff is the last handoff that the node began. handoffBegan is set during that step.
	handoff      *handoff
	handoffBegan bool
	// takeovers counts the handoffs to the node, up to the start of its last term.
	takeovers uint64
	sockets   []*socket
	// goroutines counts the goroutines that the node has started and that have not ended.
	goroutines int
	// nextDelay is how late its next goroutine starts. Only stories set it.
	nextDelay time.Duration
	// onSpawn runs when the node starts a goroutine, unless it is nil. It sees the node in the middle of a step.
	onSpawn func()
	// closing receives a value for each connection that the node interrupts during shutdown.
	closing chan struct{}

	// The remaining fields belong to quorum runs. position is from when the node last began to decide.
	position raftlog.Position
	// resumedAt is the end of its last pause that must hold back its replies.
	resumedAt time.Duration
	// wasFlushing reports whether committed replies may have been on their way out when the pause
	// began, which no node can take back. diskJobs counts the disk work among its goroutines.
	wasFlushing bool
	diskJobs    int
	// muted drops the replies of a step during which the power failed.
	muted bool
	// decidingSince is when the process began to decide, or ongoing if it does not.
	decidingSince time.Duration
}

// world returns the hooks that run the node in the simulator.
func (p *process) world() replication.World {
	h := p.host
	runtime := env.Runtime{
		Clock: func() (time.Duration, time.Time) {
			if h.wallOffset != 0 || h.rate != 1 || h.since != 0 {
				h.w.chronicle.clocksDiffer = true
			}
			return h.mono(), h.wall()
		},
		AfterFunc: func(d time.Duration, f func()) env.Timer {
			t := h.newTimer(d, func() { p.call(f) })
			t.ofNode = true
			return t
		},
		Go:        p.spawn,
		Disk:      p.toDisk,
		Await:     p.awaitLock,
		Boot:      1 + h.powerLosses,
		Uptime:    h.mono,
		Simulated: true,
	}
	sizes := h.w.plan.sizes
	if h.w.plan.noJournal {
		sizes = env.Sizes{} // These runs replay regression seeds, and more frames would shift their random choices.
	}
	return replication.World{
		Runtime: runtime,
		Sizes:   sizes,
		NewTransport: func(events peer.Handler) engine.Transport {
			p.events = events
			p.transport = &transport{p: p}
			return p.transport
		},
		Observers:    []shards.Observer{p},
		LogTail:      h.w.plan.logTail,
		SmallJournal: h.w.plan.smallJournal,
	}
}

// Observe implements shards.Observer.
func (p *process) Observe(_ int, effects []lockcore.Effect, cause shards.Cause) {
	if p.dead {
		return
	}
	p.merging = cause.MergedToken
	for i := range effects {
		p.host.w.chronicle.note(p, &effects[i])
		p.host.w.decided(p, &effects[i])
	}
}

// spawn runs a goroutine of the node.
func (p *process) spawn(f func()) {
	if p.onSpawn != nil {
		p.onSpawn()
	}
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

func (h *host) settings(log *zap.Logger) replication.Settings {
	s := replication.Settings{Options: h.options, Storage: &h.disk.values, Prefix: "node-", Log: log, Listens: h.findsListener}
	if h.w.plan.noJournal {
		h.disk.lossy, h.disk.tampered = true, true
	} else {
		s.Journal = h.disk.journal
	}
	if h.standalone {
		return s
	}
	s.Cluster = replication.Cluster{Advertise: h.addr, Peers: h.peers, Secrets: []string{cmp.Or(h.secret, "secret")}}
	return s
}

// findsListener is Settings.Listens. It takes no time, because a start is a single step.
func (h *host) findsListener(_ context.Context, addr string) bool {
	target := h.w.hostAt(addr)
	if target == nil || target.proc == nil || target.dialFault == peer.Unresolved {
		return false
	}
	return !h.w.partitioned(&h.machine, &target.machine)
}

// boot starts a node, unless the host is powered off or already runs one.
func (h *host) boot() {
	if h.proc != nil || h.poweredOff {
		return
	}
	if h.disk.hangs {
		h.w.restart(h, h.options.Heartbeat) // The process cannot even lock its data directory.
		return
	}
	h.disk.watch(h.accessDisk)
	if !h.standalone && !slices.Contains(h.peers, h.addr) {
		h.peers = h.w.peers
	}
	h.disk.onErase = func() { h.w.noteGone(h) }
	h.w.noteUnaware(h)
	h.boots++
	p := &process{host: h}
	h.proc = p
	h.w.tracef("%s starts (boot %d)", h.name, h.boots)
	p.log = h.w.logger(p)
	p.node = replication.NewNodeIn(p.world())
	p.openHistory()
	p.skipsSyncTime = true
	p.call(func() {
		switch err := p.node.Start(context.Background(), h.settings(p.log)); {
		case errors.Is(err, memstorage.ErrBroken) || h.w.quorum != nil && errors.Is(err, syscall.ENOSPC):
			p.failStart(err)
		case err != nil:
			h.w.fail("start", "%s: %v", h.name, err)
		}
	})
	p.skipsSyncTime = false
	p.housekeep()
}

// housekeep runs the node's housekeeping once a second.
func (p *process) housekeep() {
	p.host.newTimer(time.Second, func() {
		if p.dead {
			return
		}
		p.call(func() {
			p.inHousekeeping = true
			p.node.Housekeep()
			p.inHousekeeping = false
		})
		p.copyHistory()
		p.housekeep()
	})
}

// resume ends a pause of the host's process.
func (h *host) resume() {
	if h.proc != nil && h.paused && h.mono()-h.pausedAt > h.options.FailureTimeout {
		h.proc.pauseUnnoticed = true
	}
	if p := h.proc; p != nil && h.paused && h.w.now-h.pausedSince > h.options.FailureTimeout*2/3 && !p.wasFlushing {
		p.resumedAt = h.w.now
	}
	h.machine.resume()
}

// reconfigure reloads the node with the host's current configuration.
func (h *host) reconfigure() {
	if p := h.proc; p != nil && !p.stopping {
		h.do(p.task(p.reloadChecked))
	}
}

// end marks the process as dead and discards its timers and pending tasks.
func (p *process) end() {
	if p.dead {
		return
	}
	p.dead, p.serving = true, false
	p.stopDeciding()
	p.host.w.chronicle.followRole(p, false)
	p.term = nil
	p.host.proc = nil
	p.host.w.noteKeptLocks(p)
	p.abandonBlocked()
	p.host.w.updateGenerationLost()
	p.host.discardWork()
	p.host.paused = false
	if p.host.suspended {
		p.host.suspended, p.host.since = false, p.host.w.now
	}
}

// dropConnections ends the links and client connections of a dead process.
func (p *process) dropConnections(powerLoss bool) {
	if p.transport != nil {
		p.transport.abandon(powerLoss)
	}
	for _, s := range p.sockets {
		s.nodeDied(powerLoss)
	}
}

// crash kills the process. After a power loss, peers and clients get no connection reset.
func (h *host) crash(powerLoss bool) {
	p := h.proc
	h.w.tracef("%s crashes (power loss: %t)", h.name, powerLoss)
	if p != nil {
		h.crashes++
		h.disk.lossy = h.disk.lossy || h.options.Journal == replication.JournalOff || p.hasUnstoredGeneration()
		if p.term != nil && h.w.now-p.term.since < storingTime {
			h.w.diskFailed = true
		}
		if h.w.plan.class == oneCrash && h.w.lagged && p.serving && len(p.node.Status().Synced) == 0 {
			h.w.plan.unprotected = true
			h.w.exempt(exemptUnprotected)
		}
		h.w.noteCrash(p)
		p.saveHistory(false)
		p.end()
		p.dropConnections(powerLoss)
	}
	h.poweredOff = h.poweredOff || powerLoss
	if powerLoss {
		h.discardWork()
		h.disk.losePower(h.w.diskRNG())
		h.powerLosses++
		h.loseStorageWrites()
		h.disk.lossy = h.disk.lossy || h.options.Journal != replication.JournalFsync
	}
}

// storingTime is how long a newly active node may take to store its generation.
const storingTime = 20 * time.Millisecond

// hasUnstoredGeneration reports whether peers may have heard of a generation that the node's disk lacks.
// After a crash, that disk cannot prove that the generation had no grants.
func (p *process) hasUnstoredGeneration() bool {
	w, disk := p.host.w, p.host.disk
	if p.term == nil {
		return p.role == role.Active && disk.hangs && len(w.hosts) > 1 && w.quorum == nil
	}

	workedUntil := w.now
	if disk.hangs {
		workedUntil = disk.hangsSince
	}
	return p.term.raised && workedUntil-p.term.since < storingTime
}

// powerOn restores power to the host, which then resets its stale connections.
func (h *host) powerOn() {
	if !h.poweredOff {
		return
	}
	h.poweredOff = false
	h.w.resetStale(h)
}

// stop begins a planned stop, with a handoff if possible. It calls then, if not nil, once the
// process has ended.
func (h *host) stop(then func()) {
	p := h.proc
	if p == nil || p.stopping {
		return
	}
	p.stopping = true
	h.w.tracef("%s is stopped", h.name)
	h.do(p.task(func() {
		p.node.BeginShutdown()
		h.awaitStop(p, h.mono()+shutdownTimeout, then)
	}))
}

// shutdownTimeout limits how long a planned stop waits for its handoff.
const shutdownTimeout = 5 * time.Second

// awaitStop completes a stop once the node is ready or the deadline has passed.
func (h *host) awaitStop(p *process, deadline time.Duration, then func()) {
	waitsForDisk := h.disk.hangs || p.sleeping > 0
	waits := (p.node.Leaving() || waitsForDisk) && h.mono() < deadline
	if waits || (p.isBusy() && !waitsForDisk) {
		h.newTimer(10*time.Millisecond, func() { p.call(func() { h.awaitStop(p, deadline, then) }) })
		return
	}
	if waitsForDisk {
		h.crash(false) // The node gives up its stop.
	} else {
		if p.role == role.Active {
			h.stoppedLastAt = h.w.now
		}
		p.skipsSyncTime = true
		p.finishShutdown()
		p.checkStopped()
		p.saveHistory(true)
		h.w.tracef("%s has stopped", h.name)
		p.end()
		p.dropConnections(false)
	}
	if then != nil {
		then()
	}
}

// finishShutdown runs the last phase of a stop. The node blocks until its connections end, so it
// runs in a real goroutine while this one ends them. The two take turns, which keeps the run
// deterministic.
func (p *process) finishShutdown() {
	open := p.openSockets()
	if known := p.node.Stats().Connections; known > len(open) {
		// The stop would wait for the leaked connections forever.
		p.host.w.fail("conservation", "%s counts %d connections, but %d are open", p.host.name, known, len(open))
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
		s.conn.Close()
	}
	<-done
	close(closing)
	for _, s := range open {
		s.closeNodeEnd()
	}
}

// openSockets returns the node's open client connections.
func (p *process) openSockets() (open []*socket) {
	for _, s := range p.sockets {
		if s.conn != nil && !s.closed {
			open = append(open, s)
		}
	}
	return open
}

// requestHandoff asks the node for a handoff, as an operator would.
func (h *host) requestHandoff(to string, keep time.Duration) {
	p := h.proc
	if p == nil || p.stopping {
		return
	}
	h.do(p.task(func() {
		err := p.node.RequestHandoff(replication.HandoffRequest{To: to, Keep: keep})
		h.w.tracef("%s is asked to hand off to %q: %v", h.name, to, err)
		if err != nil && !errors.Is(err, replication.ErrNotActive) && !errors.Is(err, replication.ErrNoSuccessor) {
			h.w.count(sometimesHandoffRefused)
		}
	}))
}
