package priority

import (
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/agreement"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/events"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/priority/reconcile"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/internal/upgrade"
	"github.com/caddylock/caddylock/replication/role"
)

// Parts are the parts of a node that the controller drives.
type Parts struct {
	Env        *env.Env
	State      *service.State
	Ledger     *quota.Ledger
	Shards     *shards.Set
	Hub        *events.Hub
	Sender     *logship.Sender
	Receiver   *logship.Receiver
	Reconciler *reconcile.Reconciler
	Store      *store.Store
	Upgrade    *upgrade.Guard
	Agreement  *agreement.Checker
	Clients    Clients
	// NewTransport is called when the node first has peers.
	NewTransport func(LinkEvents) Transport
	// TurnedAway counts the connections that were evicted or rejected because of a limit.
	TurnedAway func() uint64
	// OnEnterQuorum runs on its own goroutine when [Controller.Detach] is likely to succeed.
	OnEnterQuorum func()
}

// Clients is the controller's view of the client connections. Package session implements it.
type Clients interface {
	RetryBuffered()
	Requeue(dequeued []lockcore.Effect)
	AnnounceActive(addr string, generation uint64)
	ExpectOldTokens()
}

// Controller connects the role machine to the rest of the node. Its methods may be called
// concurrently.
type Controller struct {
	Parts
	// linksByConn lets a link's writer find its output without mu.
	linksByConn    sync.Map
	recheckPending atomic.Bool

	mu sync.Mutex
	// machine is nil before Start, after Stop, and between Detach and Attach.
	machine *role.Machine
	// stopping reports whether a planned stop has begun, and checksSelf whether the self-check has.
	stopping, checksSelf bool
	// fitness is what the role machine was last told about this node.
	fitness role.SelfChecked
	// pending holds the event being applied, and those that it has caused.
	pending []role.Event
	alarm   env.Alarm
	// changed is closed and replaced when the result of leaving may have changed.
	changed chan struct{}

	config    config.Cluster
	transport Transport
	links     map[string]*link
	// dialErrors explain the missing links.
	dialErrors map[string]error
	// finalHeartbeat announces a planned stop on links that come up after Stop.
	finalHeartbeat *role.Heartbeat

	tables tableState
	// owesGrants reports whether this node was a rival, and the active node still lacks its locks.
	owesGrants bool
	startup    startup
	origin     origin
	healing    healing

	// These only serve the log and the status.
	syncWarning syncWarning
	transitions transitionLog
	roleLines   logline.Limiter
}

// New returns a controller that has not started. It registers itself with its parts.
func New(p Parts) *Controller {
	c := &Controller{
		Parts: p, changed: make(chan struct{}), links: make(map[string]*link),
		dialErrors: make(map[string]error), origin: origin{knew: make(map[string]uint64)},
	}
	c.alarm.Func = c.tick
	c.startup.activated = make(chan struct{})
	c.healing = healing{rivals: make(map[string]bool), alarm: env.Alarm{Func: c.healingTimedOut}}
	p.Sender.Listener, p.Receiver.Listener = copyListener{c}, copyListener{c}
	return c
}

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
		c.Upgrade.ForgetDead(c.machine.Live)
		c.awaitRivalGrants()
		for i := range outputs {
			c.apply(&outputs[i])
			c.countTransition(&outputs[i])
		}
	}
	c.State.SetInSync(c.Receiver.Follows(c.machine.Following()))
	if c.machine.Role() != oldRole || c.machine.Following() != oldActive {
		c.Hub.Publish(events.Event{Kind: events.RoleChanged, Role: c.machine.Role(), Active: c.activeAddr(), Generation: c.machine.Generation()})
		c.signalChange()
	}
	c.Env.SetAlarm(&c.alarm, max(c.machine.Due().Until(c.Env.Now()), time.Millisecond))
}

func (c *Controller) observe() role.Observed {
	mono, wall := c.Env.Clock()
	return role.Observed{
		Now: lockcore.Instant(mono), Wall: wall, Copy: c.position(), Seen: c.Shards.Tokens.GreatestGeneration(),
		Precedence: !c.isActive() && c.Upgrade.Withholding(),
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
			l.Close(errSilent)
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
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine == nil || c.Env.Stopped() {
		return
	}
	before := c.observe() // The lease must not cover a pause that the machine has not seen.
	c.step(role.Tick{})
	c.extendClockLease(before)
	c.checkWithholding()
	c.retryPostponed()
	c.retryWithheld()
	c.Sender.DropStalled()
	c.retryJoin()
	c.checkSync()
	c.checkQuorum()
	c.Receiver.Tick(c.announcedPosition())
}

func (c *Controller) extendClockLease(from role.Observed) {
	c.State.ExtendClockLease(from.Now, from.Wall, c.Env.Options().FailureTimeout/2)
}

// RecheckClock runs a tick soon, and then resumes the work that found the clock lease ended. It
// does not block or need mu.
func (c *Controller) RecheckClock() {
	if !c.recheckPending.CompareAndSwap(false, true) {
		return
	}
	c.Env.Go(func() {
		c.recheckPending.Store(false)
		c.tick()
		if c.State.HasClockLease(c.Env.Now()) { // A stopped node has none, and would loop.
			c.Shards.Resume()
			c.Clients.RetryBuffered()
		}
	})
}

// MaxRoleLines bounds the role machine's log lines about one node per minute. A turbulent minute
// has a few dozen, but a flapping peer could fill the log.
const MaxRoleLines = 200

func (c *Controller) logRoleLine(o *role.Output) {
	subject := zap.String("peer", o.Peer)
	if !c.hasPeers() {
		subject = zap.Skip()
	} else if o.Peer == c.config.Advertise {
		subject = zap.String("node", o.Peer)
	}
	generation, detail := zap.Uint64("generation", o.Generation), zap.Skip()
	if o.Detail != "" {
		detail = zap.String("detail", o.Detail)
	}
	switch line := c.roleLines.Count(time.Duration(c.Env.Now()), o.Peer); {
	case line > MaxRoleLines:
	case line == MaxRoleLines:
		c.Env.Log().Warn("too many cluster events: not logging them for a minute", zap.String("event", "lines-left-out"), subject, generation)
	case o.Warn:
		c.Env.Log().Warn(o.Text, zap.String("event", o.Event), subject, generation, detail)
	case c.hasPeers():
		c.Env.Log().Info(o.Text, zap.String("event", o.Event), subject, generation, detail)
	}
}
