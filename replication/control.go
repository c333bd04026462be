package replication

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/role"
)

// governor is a node's part in its cluster: the machine that decides about roles,
// and what carries its decisions out. Locks are taken in this order: control.mu,
// Conn.busy, link.mu, shard.mu, and then those of the log, outboxes and links.
type governor struct {
	mu      sync.Mutex
	machine *role.Machine
	cluster Cluster
	// transport is nil while the node is alone.
	transport Transport
	// farewell is for peers whose links come up after the node has ended as planned; nil for none.
	farewell *role.Heartbeat
	// links are those that are up, by address.
	links map[string]*link
	// failures are why there is no link, by address, as the last dial found out.
	failures map[string]error
	// configured numbers the configurations of this node.
	configured int
	// agreements are by address.
	agreements map[string]*agreement
	copy       replica
	// cold: the node has not been active yet, nor followed anybody for good. followed: it has
	// known an active node.
	cold, followed bool
	// knew is the last generation that it knew of before its start.
	knew uint64
	// stoppedAt is when the state was stored that counts at this start.
	stoppedAt time.Time
	// left is what was stored at the last stop, until the first start of deciding.
	left *state
	// restored: the tables hold what was stored at the last stop, or, if copied, what a
	// peer had instead.
	restored, copied bool
	// unvoided: that is still in the storage, until an active node has taken it up.
	unvoided bool
	// untold: the active node does not take it up.
	untold bool
	// unmerged: the node was active beside another one, which must be told what it
	// granted.
	unmerged bool
	// reign names the log of the present or the last reign, and base is the copy that
	// it began with: who has just that needs only what was decided since.
	reign uint64
	base  oplog.Position
	// joins numbers the copies asked for.
	joins uint64
	// reigns: the tables are ones that decide, if they are not frozen.
	reigns, frozen bool
	// opened: the shards have decided in this reign. A node that has just started
	// opens them once its generation is stored; then opening is closed.
	opened  bool
	opening chan struct{}
	// pinging: it is looked whether clients can reach the node.
	pinging bool
	// prompt: standbys acknowledge every entry at once.
	prompt   bool
	exposure exposure
	moves    moves
	notes    notes

	timer Timer
	// stepping: an input is being dealt with; after are those that follow from it.
	stepping bool
	after    []role.Event
	// changed is closed at the next change of the role, of whom is followed, or of unmerged.
	changed chan struct{}
}

// clustered reports whether there are other nodes.
func (c *governor) clustered() bool { return len(c.cluster.Peers) > 1 }

// moment is the present one for the machine.
func (n *Node) moment() role.Observed {
	mono, wall := n.world.Clock()
	// A full counter has gone on to the next generation by itself.
	seen := max(n.seen.Load(), n.tokens.generation())
	return role.Observed{Now: lockcore.Instant(mono), Wall: wall, Copy: n.position(), Seen: seen}
}

// position is how far the node's copy has got; while it is active, the end of its
// log.
func (n *Node) position() oplog.Position {
	c := &n.control
	if c.machine != nil && c.reigns {
		generation, last := n.log.End()
		return oplog.Position{Generation: generation, Index: last, LogID: c.reign}
	}
	return c.copy.position
}

// step gives the machine an input and does what it wants. It is called with
// control.mu held.
func (n *Node) step(input role.Event) {
	c := &n.control
	if c.stepping {
		// It follows from what is being carried out, and so comes after it.
		c.after = append(c.after, input)
		return
	}
	if c.machine == nil {
		return
	}
	before, following := c.machine.Role(), c.machine.Following()
	c.stepping = true
	for c.after = append(c.after, input); len(c.after) > 0; {
		next := c.after[0]
		c.after = c.after[1:]
		c.moves.remember(c.machine.PeerInfo(c.moves.followed))
		outputs := slices.Clone(c.machine.Step(n.moment(), next))
		n.meetRivals()
		for _, o := range outputs {
			n.carryOut(&o)
			n.noteMove(&o)
		}
	}
	c.stepping = false
	if c.machine.Role() != before || c.machine.Following() != following {
		n.announceRole()
		c.tellChanged()
	}
	n.rearm()
}

// tellChanged wakes who waits for a change.
func (c *governor) tellChanged() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// rearm sees to it that the machine is called when it wants to be.
func (n *Node) rearm() {
	c := &n.control
	if n.background.Err() != nil {
		return
	}
	mono, _ := n.world.Clock()
	wait := max(c.machine.Due().Until(lockcore.Instant(mono)), time.Millisecond)
	if c.timer == nil {
		c.timer = n.world.AfterFunc(wait, n.tick)
	} else {
		c.timer.Reset(wait)
	}
}

// tick is the timer's.
func (n *Node) tick() {
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	// A request before the start causes a tick, too.
	if c.machine == nil || n.background.Err() != nil {
		return
	}
	at := n.moment()
	n.step(role.Tick{})
	n.trustSince(at)
	n.takePostponed()
	n.lookAfterStandbys()
	n.measureOwnLag()
	n.retryCopy()
	n.watchExposure()
	n.acknowledge(true, nil)
}

// trust lets the node decide until it must have looked at the clock again. A node
// that was stopped meanwhile finds out before it decides anything.
func (n *Node) trust() { n.trustSince(n.moment()) }

// trustSince is trust for a moment at which the machine has looked at the clock.
func (n *Node) trustSince(at role.Observed) {
	limit := n.options.Load().FailureTimeout / 2
	n.trustedUntil.Store(int64(at.Now.Add(limit)))
	n.trustedWall.Store(at.Wall.UnixNano())
}

// doubt is called when a node may have been paused: nothing is decided until the
// machine has looked at the clock.
func (n *Node) doubt() {
	if n.doubted.CompareAndSwap(false, true) {
		n.world.Go(func() {
			n.doubted.Store(false)
			n.tick()
			if int64(n.now()) <= n.trustedUntil.Load() { // not for a node that has ended
				n.resumeShards()
				n.takeUpParked()
			}
		})
	}
}

// distrust has nothing decided until the machine has looked at the clock.
func (n *Node) distrust() {
	n.trustedUntil.Store(math.MinInt64)
	n.doubt()
}

// trusts reports whether the wall clock has gone on as it should.
func (n *Node) trusts(wall time.Time) bool {
	since := wall.UnixNano() - n.trustedWall.Load()
	limit := int64(n.options.Load().FailureTimeout / 2)
	return since <= limit && since >= -limit
}

// carryOut does one thing that the machine wants.
func (n *Node) carryOut(o *role.Output) {
	c := &n.control
	switch o.Kind {
	case role.Send:
		n.sendControl(o)
	case role.CloseLink:
		if l := c.links[o.Peer]; l != nil {
			n.forgetLink(l)
			l.wire.Close(errSilent)
		}
	case role.Join:
		n.join(o.Peer, o.Generation, false)
	case role.Fetch:
		n.join(o.Peer, 0, true)
	case role.Redirect:
		n.redirect(o.Peer, o.Generation)
	case role.Buffer:
		n.setMode(mode{kind: parks})
	case role.Promote:
		n.promote(o.Generation, o.Planned)
	case role.BumpGeneration:
		n.raise(o.Generation)
	case role.Freeze:
		n.freezeShards()
	case role.Thaw:
		n.thaw(o.Paused)
	case role.Demote:
		n.demote(o.Rival)
	case role.ForgetPeer:
		c.transport.Configure(n.peerConfig())
	case role.Log:
		n.logNote(o)
	}
}

func (n *Node) sendControl(o *role.Output) {
	l := n.control.links[o.Peer]
	if l == nil {
		return
	}
	msg := o.Message
	if msg.Offer != nil {
		offer := *msg.Offer
		offer.Index = n.log.Last()
		msg.Offer = &offer
		n.bequeath(l)
	}
	if msg.Heartbeat != nil {
		msg.Heartbeat = n.complete(msg.Heartbeat, o.Peer)
		l.queue(oplog.AppendControl(nil, controlMessage{Message: msg, latecomerMessage: n.tells(), settingsMessage: n.tellSettings(l)}))
		return
	}
	l.queue(oplog.AppendControl(nil, msg))
}

// roleConfig is what the machine is run with.
func (n *Node) roleConfig() role.Config {
	o := n.options.Load()
	cl := &n.control.cluster
	peers := cl.Peers
	if len(peers) == 0 {
		peers = []string{cl.Advertise}
	}
	return role.Config{
		Self: cl.Advertise, Peers: peers, Heartbeat: o.Heartbeat,
		FailureTimeout: o.FailureTimeout, FailbackDelay: o.FailbackDelay,
	}
}

// peerConfig is what the links are made with.
func (n *Node) peerConfig() peer.Config {
	o := n.options.Load()
	cl := &n.control.cluster
	others := slices.DeleteFunc(slices.Clone(cl.Peers), func(addr string) bool { return addr == cl.Advertise })
	if n.control.clustered() {
		others = append(others, n.control.machine.Unlisted()...)
	}
	return peer.Config{
		Self: cl.Advertise, Peers: others, Secrets: cl.Secrets, Dial: cl.Dial,
		Redial: o.Heartbeat, Timeout: o.FailureTimeout, Log: n.logger.Load(),
	}
}
