package replication

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/role"
)

// startControl has the node take its part in its cluster. left is what it left in
// its storage: alone it takes that up when it decides, in a cluster it is a copy like
// those of others.
func (n *Node) startControl(cluster Cluster, stored uint64, left *state) {
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cluster, c.cold, c.left, c.prompt = cluster, true, left, n.options.Load().Sync
	c.knew, c.configured = stored, 1
	if left != nil && c.clustered() {
		_, wall := n.world.Clock()
		n.restore(left, wall)
		c.restored, c.unvoided, c.stoppedAt = true, true, left.written
		// It belongs to no log that anybody could go on with, which Partial says: the
		// bound may by chance be the generation of one.
		c.copy.position = oplog.Position{Generation: left.generation, SyncingGeneration: left.generation}
	}
	if c.clustered() && stored > 0 {
		stored++ // What others stored in this generation is not as new as what this node decides.
	}
	n.beginListening(stored)
}

// beginListening starts the machine under the present name.
func (n *Node) beginListening(stored uint64) {
	c := &n.control
	c.machine = role.New(n.roleConfig())
	c.moves.since, c.moves.followed = n.wall(), ""
	n.trust()
	n.step(role.Started{Stored: stored})
	if !c.clustered() {
		return
	}
	if c.transport == nil {
		c.transport = n.world.Links(events{n})
	}
	c.transport.Configure(n.peerConfig())
	if n.world.loops && !c.pinging {
		c.pinging = true
		n.running.Go(n.pingSelf)
	}
}

// reconfigureCluster makes another cluster count.
func (n *Node) reconfigureCluster(cluster Cluster) {
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.cluster
	renamed := before.Advertise != cluster.Advertise || c.clustered() != (len(cluster.Peers) > 1)
	if renamed && c.reigns && c.clustered() && c.machine.Successor() != "" {
		n.handOffFirst()
	}
	c.cluster = cluster
	c.configured++
	clear(c.failures)
	prompt := n.options.Load().Sync
	anew := prompt != c.prompt
	c.prompt = prompt
	if renamed {
		n.rejoin()
		return
	}
	if anew {
		for _, l := range *n.standbys.Load() {
			n.dropStandby(l) // now, so that nothing is handed off over this link
			l.wire.Close(errAnew)
		}
	}
	n.renewMemory()
	n.listStandbys()
	n.step(role.Reconfigured{Config: n.roleConfig()})
	if c.transport != nil {
		c.transport.Configure(n.peerConfig())
	}
}

// handOffFirst has another node be active before this one leaves for a moment. It is
// called with control.mu held.
func (n *Node) handOffFirst() {
	c := &n.control
	timeout := n.options.Load().FailureTimeout
	n.step(&role.HandoffRequested{})
	deadline := n.now().Add(timeout)
	for c.machine.Role() != role.Active && c.machine.Following() == "" && n.now() < deadline {
		n.untilChanged(n.background.Done(), deadline.Until(n.now()))
	}
}

// rejoin begins anew under another name, with the copy that the node has. It is
// called with control.mu held.
func (n *Node) rejoin() {
	c := &n.control
	for _, addr := range slices.Sorted(maps.Keys(c.links)) {
		l := c.links[addr]
		delete(c.links, addr)
		n.reportConflicts(l)
		l.wire.Close(errAnew)
	}
	n.dropStandbys()
	if c.reigns {
		n.demote(true)
	}
	n.setMode(mode{kind: parks})
	seen := max(n.seen.Load(), c.machine.Generation(), n.tokens.generation())
	if !c.clustered() && c.transport != nil {
		c.transport.Configure(n.peerConfig())
	}
	n.beginListening(seen)
}

// BeginShutdown begins a planned stop: if the node is active, another one is to be.
func (n *Node) BeginShutdown() {
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	within := min(longestHandoff, n.options.Load().FailureTimeout)
	n.step(role.StopRequested{Within: within})
}

// longestHandoff is how long a handoff may take while the node is stopping.
const longestHandoff = time.Second

// Leaving reports whether a node that stops still hands off, or is about to, or has
// handed off and not yet heard that its successor is active; or still tells the active node
// what it granted beside it.
func (n *Node) Leaving() bool {
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	return n.leaving()
}

func (n *Node) leaving() bool {
	if n.control.unmerged {
		return true
	}
	switch n.control.machine.Role() {
	case role.HandingOff, role.Fenced, role.Verifying:
		return true
	case role.Active:
		return n.control.machine.Successor() != "" || n.control.machine.ExpectsSuccessor()
	default:
		return false
	}
}

// awaitHandoff waits until there is nothing to wait for any more.
func (n *Node) awaitHandoff(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, longestHandoff+n.options.Load().FailureTimeout)
	defer cancel()
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	for n.leaving() && ctx.Err() == nil {
		n.untilChanged(ctx.Done(), time.Second)
	}
}

// FinishShutdown is the rest of Shutdown, for a simulation.
func (n *Node) FinishShutdown() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	n.lifecycle.Lock()
	defer n.lifecycle.Unlock()
	n.phase = ended
	_ = n.finishShutdown(ctx)
}

// endControl ends the node's part in its cluster. last reports whether the state is
// to be stored: nobody else is known to have it.
func (n *Node) endControl() (last bool) {
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	last = c.machine.Following() == "" && !c.cold
	if c.timer != nil {
		c.timer.Stop()
	}
	if n.reunion.timer != nil {
		n.reunion.timer.Stop()
	}
	for _, addr := range slices.Sorted(maps.Keys(c.links)) {
		n.reportConflicts(c.links[addr])
	}
	c.farewell, c.machine = c.machine.FinalHeartbeat(), nil
	if m := n.mode.Load(); m.kind != redirects {
		n.setMode(mode{kind: refuses})
	}
	return last
}

// endLinks closes the links to the peers.
func (n *Node) endLinks() {
	n.control.mu.Lock()
	transport := n.control.transport
	n.control.mu.Unlock()
	if transport != nil {
		transport.Close()
	}
}

// Handoff has another node be active and returns its address. Only the active node
// can. It waits until the other one is, at most for the failure timeout or until ctx
// is over; an error then says that this node went on, or that it is not known what
// became of it.
func (n *Node) Handoff(ctx context.Context, h Handover) (to string, err error) {
	defer func() { n.trail.handoff(&h, to, err) }()
	if err := n.RequestHandoff(h); err != nil {
		return "", err
	}
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 2*n.options.Load().FailureTimeout)
	defer cancel()
	for c.machine != nil {
		switch following := c.machine.Following(); {
		case following != "":
			return following, nil
		case c.machine.Role() == role.Active:
			return "", ErrHandoffFailed
		case ctx.Err() != nil:
			return "", ErrHandoffUnsure
		}
		n.untilChanged(ctx.Done(), time.Second)
	}
	return "", ErrStopped
}

// RequestHandoff begins a handoff and does not wait for its end.
func (n *Node) RequestHandoff(h Handover) (err error) {
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine == nil {
		return ErrNotActive
	}
	request := role.HandoffRequested{To: h.To, Keep: h.Keep}
	n.step(&request)
	err = request.Err
	switch {
	case errors.Is(err, role.ErrNotActive):
		return n.notActive()
	case errors.Is(err, role.ErrNoSuccessor):
		return n.noSuccessor(h.To)
	case errors.Is(err, role.ErrUnderWay):
		return ErrUnderWay
	}
	return nil
}

// Housekeep does what is to be done every second, for a simulation.
func (n *Node) Housekeep() {
	n.sweepOnce()
	select {
	case <-n.boundWanted:
		n.storeNextBound()
	default:
		if n.lacksBound() {
			n.storeNextBound()
		}
	}
}

// clearTables forgets all locks.
func (n *Node) clearTables() {
	for i := range n.shards {
		s := &n.shards[i]
		s.mu.Lock()
		s.table.Clear()
		s.mu.Unlock()
	}
	n.logger.Load().Warn("the locks held before are forgotten", zap.String("event", "locks-forgotten"), zap.Int("shards", numShards))
}

// Walk hands out all that the node holds, as of now.
func (n *Node) Walk(held func(*lockcore.Held), waiting func(*lockcore.Waiting)) {
	for i := range n.shards {
		s := &n.shards[i]
		s.mu.Lock()
		s.table.Snapshot(max(s.latest, n.now()), held, waiting)
		s.mu.Unlock()
	}
}

// Kill ends the node as the death of its process does, as far as others can tell:
// nothing is handed off or stored. It is for tests.
func (n *Node) Kill() {
	n.lifecycle.Lock()
	defer n.lifecycle.Unlock()
	if n.phase != serving {
		return
	}
	n.phase = ended
	n.endControl()
	n.stop()
	n.running.Wait()
	n.freeze()
	n.hub.end()
	n.endLinks()
	over, cancel := context.WithCancel(context.Background())
	cancel()
	n.closeConns(over)
}
