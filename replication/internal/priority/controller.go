package priority

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/events"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/priority/reconcile"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/role"
)

// Parts are what only this engine needs.
type Parts struct {
	Sender     *logship.Sender
	Receiver   *logship.Receiver
	Reconciler *reconcile.Reconciler
	// OnEnterQuorum runs on its own goroutine when [Controller.Detach] is likely to succeed.
	OnEnterQuorum func()
	// Listens reports whether another process accepts connections at addr. It takes at most the failure timeout.
	Listens func(ctx context.Context, addr string) bool
}

// Controller is the [engine.Engine] that connects the role machine to the rest of the node.
type Controller struct {
	engine.Base
	Parts

	// machine is nil before Start, after Stop, and between Detach and Attach.
	machine *role.Machine
	// stopping reports whether a planned stop has begun, and stopBegan says when.
	stopping  bool
	stopBegan lockcore.Instant
	// fitness is what the role machine was last told about this node.
	fitness role.SelfChecked
	// pending holds the event being applied, and those that it has caused.
	pending []role.Event
	alarm   env.Alarm

	config config.Cluster
	links  map[string]*link
	// dialErrors explain the missing links.
	dialErrors map[string]dialFailure
	// formerDials has the results of the dials to former peers, since the node last knew an active node.
	formerDials map[string]*formerPeer
	// finalHeartbeat announces a planned stop on links that come up after Stop.
	finalHeartbeat *role.Heartbeat

	tables tableState
	// owesGrants reports whether this node was a rival, and the active node still lacks its locks.
	owesGrants bool
	// owesNotice reports whether the clients must be told when this node next decides. A demotion detaches
	// their waiters, and only that notice makes a client that has stayed connected resend them.
	owesNotice bool
	// rejoinedAs is the address for that notice after the node has rejoined or left a quorum, or "". A node
	// without peers sends no other notice, and may no longer have an address of its own.
	rejoinedAs string
	startup    startup
	wait       peerWait
	// waitEnd is the [lockcore.Instant] at which the wait for absent peers ends, or 0. Sessions read it without Mu.
	waitEnd atomic.Int64
	own     ownCopy
	// lineage describes the last complete copy in the tables.
	lineage copies.Lineage
	// followed is the last active node that this one has known since it started or was active itself.
	followed copies.Source
	// announcedSecured is the generation of the journal in the last heartbeats.
	announcedSecured uint64
	healing          healing
	// yieldedIn is the last generation that this node tried to leave because of its slow disk.
	yieldedIn uint64
	disks     diskComparison
	// standbyDue is when a new generation gives up waiting for a standby, or 0 if it does not wait.
	standbyDue lockcore.Instant
	// lostStandbys says when this active node lost each standby that may have taken over since.
	lostStandbys map[string]lockcore.Instant

	// These only serve the log and the status.
	syncWarning syncWarning
	transitions transitionLog
}

// New returns a controller that has not started. It registers itself with its parts.
func New(node *engine.Parts, p Parts) *Controller {
	c := &Controller{
		Parts: p, links: make(map[string]*link),
		dialErrors: make(map[string]dialFailure), lostStandbys: make(map[string]lockcore.Instant),
		formerDials: make(map[string]*formerPeer),
	}
	c.Base.Parts, c.Tick, c.alarm.Func = node, c.tick, c.tick
	c.startup.activated = make(chan struct{})
	c.healing = healing{rivals: make(map[string]bool), alarm: env.Alarm{Func: c.healingTimedOut}}
	p.Sender.Listener, p.Receiver.Listener = copyListener{c}, copyListener{c}
	return c
}

// Record implements [engine.Engine]. It passes a decision to the replication log.
func (c *Controller) Record(effects []lockcore.Effect, entries oplog.Encoded, batched bool) (index uint64, mustSend bool) {
	return c.Sender.Record(effects, entries, batched)
}

// Flush implements [engine.Engine].
func (c *Controller) Flush() { c.Sender.Flush() }

// AwaitCommit implements [engine.Engine]. It returns at once, because this engine decides alone.
func (c *Controller) AwaitCommit() bool { return true }

func (c *Controller) hasPeers() bool { return len(c.config.Peers) > 1 }

// step gives the role machine an event and applies its outputs. An event that an output causes
// waits for its turn.
func (c *Controller) step(event role.Event) {
	if c.machine == nil {
		return
	}
	if c.pending = append(c.pending, event); len(c.pending) > 1 {
		return
	}
	oldRole, oldActive := c.machine.Role(), c.machine.Following()
	for ; len(c.pending) > 0; c.pending = c.pending[1:] {
		c.transitions.notePredecessor(c.machine)
		outputs := c.machine.Step(c.observe(), c.pending[0])
		c.rememberPeers() // Before the outputs, so that it needs no write of its own when they store a generation.
		c.awaitRivalGrants()
		for i := range outputs {
			c.apply(&outputs[i])
			c.countTransition(&outputs[i])
		}
	}
	c.dialFormerPeers()
	c.checkStandbyWait()
	c.Sender.SettleGate(c.machine.Role() == role.Verifying || c.own.savingAlone > 0 || c.standbyDue != 0)
	c.checkCutOff()
	c.State.SetInSync(c.Receiver.Follows(c.machine.Following()))
	if c.machine.Role() != oldRole || c.machine.Following() != oldActive {
		c.Hub.Publish(events.Event{Kind: events.RoleChanged, Role: c.machine.Role(), Active: c.activeAddr(), Generation: c.machine.Generation()})
		c.SignalChange()
	}
	c.Env.SetAlarm(&c.alarm, max(c.machine.Due().Until(c.Env.Now()), time.Millisecond))
}

func (c *Controller) observe() role.Observed {
	mono, wall := c.Env.Clock()
	// The switch to a quorum runs on another goroutine. Until then the node must not take over, because a peer
	// that has switched may have later locks, and no longer offers them.
	awaitsPeers := c.awaitsPeers() || c.mayEnterQuorum()
	return role.Observed{
		Now: lockcore.Instant(mono), Wall: wall, Copy: c.position(), Seen: c.Shards.Tokens.GreatestGeneration(),
		StandsAside: c.yieldsToWholeCopy(), AwaitsPeers: awaitsPeers, WaitIsOver: c.wait.ended,
		BeginsSlowly: c.isActive() && c.Store.Journal.BeginsSlowly(c.Shards.Tokens.Generation()),
		NoBetterDisk: c.fitness.Stalled && c.isActive() && !c.successorHasBetterDisk(c.Store.Lag()),
	}
}

// position returns the end of the active node's log, or how far a standby's copy has got.
func (c *Controller) position() oplog.Position {
	if c.isActive() {
		return c.Sender.Position()
	}
	return c.Receiver.Position()
}

func (c *Controller) apply(o *role.Output) {
	switch o.Kind {
	case role.Send:
		c.send(o.Peer, o.Message)
	case role.CloseLink:
		if l := c.links[o.Peer]; l != nil {
			c.removeLink(l)
			l.Close(engine.ErrSilent)
		}
	case role.ForgetPeer:
		c.configureTransport()
	case role.Join:
		c.join(o.Peer, o.Generation)
	case role.Fetch:
		c.fetch(o.Peer)
	case role.Redirect:
		c.redirect(o.Peer, o.Generation)
	case role.Buffer:
		c.setService(service.Status{Mode: service.Buffering})
	case role.Promote:
		c.promote(o.Generation, o.Planned)
	case role.BumpGeneration:
		c.bumpGeneration(o.Generation)
	case role.Freeze:
		c.freeze()
	case role.Thaw:
		c.thaw(o.Paused)
	case role.Demote:
		c.demote(o.Rival)
	case role.Log:
		c.logRoleLine(o)
	}
}

// tick does the periodic work, and extends the clock lease.
func (c *Controller) tick() {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	if c.machine == nil || c.Env.Stopped() {
		return
	}
	before := c.observe() // The lease must not cover a pause that the machine has not seen.
	c.step(role.Tick{})
	c.extendClockLease(before)
	c.checkReachable()
	c.yieldToQuickerDisk()
	c.checkWithholding()
	c.retryPostponed()
	c.Sender.DropStalled()
	c.retryJoin()
	c.checkSync()
	c.checkAlone()
	c.checkAway()
	c.announceSecured()
	c.dropComparedPeers()
	c.publishWait()
	c.logWait()
	c.checkQuorum()
	c.Receiver.Tick(c.announcedPosition())
}

// checkReachable tells the role machine a changed result of the self-check.
func (c *Controller) checkReachable() {
	if reachable := c.SelfCheck.Reachable(); reachable != c.fitness.Reachable {
		c.fitness.Reachable = reachable
		c.step(c.fitness)
	}
}

func (c *Controller) extendClockLease(from role.Observed) {
	c.State.ExtendClockLease(from.Now, from.Wall, c.Env.Options().FailureTimeout/2)
}

func (c *Controller) logRoleLine(o *role.Output) {
	if c.hasPeers() {
		c.LogRoleLine(o, c.config.Advertise)
	} else {
		c.LogRoleLine(o, "")
	}
}
