package replication

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/role"
)

// promote makes the node active in a generation.
func (n *Node) promote(generation uint64, planned bool) {
	c := &n.control
	c.copy.from, c.copy.begun = "", false
	c.base = n.position()
	c.reigns, c.unmerged, c.frozen, c.opened = true, false, false, false
	n.dropStandbys()
	n.beginGeneration(generation)
	if c.cold {
		if !c.followed {
			n.awaitLatecomers(generation)
		}
		c.cold, c.unvoided = false, false
		n.openCold(generation)
		return
	}
	if planned {
		n.inherit()
	}
	n.openShards(!planned)
	n.wantBound()
}

// beginGeneration has tokens and the log go on in a generation. Nothing decides
// meanwhile.
func (n *Node) beginGeneration(generation uint64) {
	_, wall := n.world.Clock()
	n.seen.Store(max(n.seen.Load(), generation))
	n.releases.know(n.tokens.last())
	n.settle()
	n.tokens.place.Store(uint64(n.control.machine.Place()))
	name := n.control.cluster.nameHash()
	n.tokens.start(generation, wall, name)
	// With different peers lists two nodes can have one place, and so nearly the same tokens.
	n.control.reign = n.tokens.last() ^ name
	if n.control.clustered() {
		n.releases.share(n.tokens.last())
	}
	n.log.Reset(generation, 0)
	n.log.Keep(n.control.clustered())
	n.records.Store(n.control.clustered())
}

// openShards lets the shards decide. prolong gives leases the floor of a failover:
// nobody could renew them for a while.
func (n *Node) openShards(prolong bool) {
	o := n.options.Load()
	n.control.opened = true
	n.mode.Store(&mode{kind: decides}) // Whoever finds a shard open must find this, too.
	for i := range n.shards {
		s := &n.shards[i]
		s.mu.Lock()
		s.latest = max(s.latest, n.now())
		s.table.Promote(s.latest)
		if prolong {
			s.prolong(o)
		}
		s.departed = nil
		s.resume()
		s.mu.Unlock()
	}
	n.trust()
	n.setMode(mode{kind: decides})
	n.tellMoved()
}

// prolong gives the shard's leases the floor of a failover, and lets the standbys
// know. It is called with the mutex held.
func (s *shard) prolong(o *Options) {
	effects := s.table.Prolong(s.latest, o.leaseFloor)
	if s.node.records.Load() {
		s.record(effects, nil)
	}
	if s.node.world.Decided != nil {
		for i := range effects {
			s.node.world.Decided(&effects[i])
		}
	}
}

// raise goes on in another generation. The shards stop for a moment, so that every
// grant is of one or the other.
func (n *Node) raise(generation uint64) {
	n.dropStandbys()
	n.freezeShards()
	n.control.base = n.position()
	n.hold.earlier += n.log.Last()
	n.beginGeneration(generation)
	n.wantBound()
	n.thaw(false)
	n.tellMoved()
}

// freezeShards stops every shard from deciding. What comes waits.
func (n *Node) freezeShards() {
	n.control.frozen = true
	n.stopShards()
	n.setMode(mode{kind: waits})
}

func (n *Node) stopShards() {
	for i := range n.shards {
		n.shards[i].freeze()
		n.shards[i].mu.Unlock()
	}
}

// thaw lets the shards go on. After a pause leases have the floor of a failover.
func (n *Node) thaw(paused bool) {
	n.trust()
	o := n.options.Load()
	c := &n.control
	c.frozen = false
	if !c.opened {
		if isClosed(c.opening) {
			n.openShards(true)
		}
		return
	}
	n.mode.Store(&mode{kind: decides})
	for i := range n.shards {
		s := &n.shards[i]
		s.mu.Lock()
		s.latest = max(s.latest, n.now())
		if paused {
			s.prolong(o)
		}
		s.resume()
		s.mu.Unlock()
	}
	n.setMode(mode{kind: decides})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// demote makes the tables ones that follow. Whoever waits and cannot repeat its
// acquire asks again, like one that has just come.
func (n *Node) demote(rival bool) {
	c := &n.control
	n.stopShards() // before it is looked how far the log has got
	n.hold.earlier += n.log.Last()
	c.copy = replica{position: n.position()}
	c.reigns, c.unmerged, c.frozen = false, rival, false
	n.dropStandbys()
	n.records.Store(false)
	n.latecomers.remembers.Store(false)
	var again []lockcore.Effect
	for i := range n.shards {
		s := &n.shards[i]
		at := s.freeze()
		for _, e := range s.table.Demote(at) {
			e.Key = append([]byte(nil), e.Key...)
			again = append(again, e)
		}
		s.departed, s.unreviewed = nil, nil
		s.mu.Unlock()
	}
	n.hold.release(^uint64(0))
	if len(again) > 0 {
		n.world.Go(func() { n.askAgain(again) })
	}
}

// askAgain parks acquires that waited in a queue.
func (n *Node) askAgain(effects []lockcore.Effect) {
	now := n.now()
	for i := range effects {
		e := &effects[i]
		request := wire.Request{Op: wire.OpAcquire, Tag: e.Tag, Lease: e.Lease, Wait: e.Wait, Key: e.Key}
		line := wire.AppendRequest(nil, &request)
		e.Conn.(*Conn).parkAgain(now, line[:len(line)-1])
	}
}

// redirect points clients to the active node.
func (n *Node) redirect(addr string, generation uint64) {
	c := &n.control
	c.followed = true
	n.setMode(mode{kind: redirects, addr: addr, generation: generation})
	n.tellMoved()
	if !c.unvoided || c.copied {
		c.unvoided, c.cold = false, false
		n.world.Go(func() { n.voidState(generation) })
	}
}

// tellMoved tells every client where the active node is. Where nobody decides yet, they
// are told once somebody does.
func (n *Node) tellMoved() {
	if !n.control.clustered() {
		return
	}
	r := wire.Reply{Kind: wire.KindMoved}
	switch m := n.mode.Load(); m.kind {
	case decides:
		r.Addr, r.Generation = []byte(n.control.cluster.Advertise), n.tokens.generation()
	case redirects:
		r.Addr, r.Generation = []byte(m.addr), m.generation
	default:
		return
	}
	for _, c := range n.conns.list() {
		c.notify(&r)
	}
}

// sendGrants tells the active node what this one granted beside it. They leave while more
// are collected: a peer must not take this node for dead meanwhile.
func (n *Node) sendGrants(l *link) {
	var full parts
	part := append(full.buffer(), byte(oplog.Grants))
	for i := range n.shards {
		if n.control.copy.taken[i] {
			continue
		}
		s := &n.shards[i]
		s.mu.Lock()
		s.table.Snapshot(max(s.latest, n.now()), func(h *lockcore.Held) {
			if part = oplog.AppendHeld(part, h); len(part) >= partSize {
				full.unsent = append(full.unsent, part)
				part = append(full.buffer(), byte(oplog.Grants))
			}
		}, func(*lockcore.Waiting) {})
		s.mu.Unlock()
		l.queueParts(&full)
	}
	if len(part) > 1 {
		full.unsent = append(full.unsent, part)
		l.queueParts(&full)
	}
}

// merges reports whether this node takes up what another one decided beside it. The error is
// errNotNow if it does, but not now.
func (n *Node) merges() (bool, error) {
	c := &n.control
	switch {
	case !c.reigns:
		return false, nil // The peer will learn whom to follow, and send it there.
	case c.machine.Role() != role.Active || c.frozen:
		return false, errNotNow
	}
	return true, nil
}

// merge takes up what another node granted while both were active. The error is
// errNotNow if this node cannot decide now; it is to be done again then.
func (n *Node) merge(l *link, records []byte) error {
	if merges, err := n.merges(); !merges {
		return err
	}
	var owners oplog.Owners
	err := oplog.ReadRecords(records, &owners, func(h *lockcore.Held) error {
		n.sawToken(h.Token)
		s := n.shardOf(h.Key)
		at, ok := s.lock(n.now())
		if !ok {
			s.mu.Unlock()
			return errNotNow
		}
		if n.wasReleased(h.Token, h.Key, h.Owner) {
			s.mu.Unlock()
			return nil
		}
		s.merging = h.Token
		effects, err := s.mergeFrom(l, at, h)
		n.noteConflicts(l, effects)
		s.unlock(effects, nil)
		return err
	}, func(*lockcore.Waiting) error { return oplog.ErrMalformed })
	if err != nil {
		return fmt.Errorf("taking up the grants of %s: %w", l.addr, err)
	}
	return nil
}

// untilChanged waits until the role or whom is followed changes, at most for d. It
// is called with control.mu held.
func (n *Node) untilChanged(done <-chan struct{}, d time.Duration) {
	changed := n.control.changed
	n.control.mu.Unlock()
	defer n.control.mu.Lock()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-done:
	}
}
