package priority

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/role"
)

// view returns what package copies needs to know of this node and its peers. Only judge keeps changes to it.
func (c *Controller) view() *copies.View {
	v := &copies.View{
		Standing: new(c.Store.Doubts.Standing()), Lineage: c.lineage, Position: c.Receiver.Position(),
		Starting: !c.startup.joined, WasRival: c.owesGrants, Followed: c.followed, Follows: c.following() != "", Listed: c.otherPeers(),
	}
	if c.own.Saved != nil {
		v.Saved = c.own.Lineage
	}
	for _, l := range c.sortedLinks() {
		v.Linked = append(v.Linked, &l.peer)
	}
	return v
}

// judge passes an event to package copies, and applies the gap and the doubt that result.
func (c *Controller) judge(event func(*copies.View)) {
	v := c.view()
	c.Store.Doubts.Apply(func(s *copies.Standing) {
		v.Standing = s
		event(v)
	})
}

// unsentCopy returns the description for a heartbeat, or nil if the peer has it.
func (c *Controller) unsentCopy(l *link) *copies.Copy {
	described := c.view().Describe()
	described.Merges = !c.startup.joined || c.own.isPending() || c.owesGrants || c.isActive()
	if reflect.DeepEqual(&described, l.sentCopy) {
		return nil
	}
	l.sentCopy = &described
	return l.sentCopy
}

// heardCopy takes what a heartbeat says about the peer's locks, before the role machine gets it.
func (c *Controller) heardCopy(l *link, msg *engine.ControlMessage) {
	p, h := &l.peer, msg.Heartbeat
	p.Position, p.Stopping, p.Doubt, p.Secured = h.Position, h.Stopping, msg.Doubt, msg.Secured
	if msg.Copy != nil {
		p.Copy, p.Described = *msg.Copy, true
	}

	if !p.Described {
		p.Guess(h.Role == role.Active)
	}
}

// compareJoiner is called at the active node once a joining peer has sent all its locks.
func (c *Controller) compareJoiner(l *link) {
	before := c.Store.Doubts.Gap()
	c.judge(func(v *copies.View) { v.Join(&l.peer) })
	if before.IsOpen() || c.Store.Doubts.Gap().IsOpen() {
		c.step(role.Changed{}) // The peer must know the result when its copy is complete.
	}
}

// dropComparedPeers removes the peers that have joined, or are no longer listed, from the active node's gap.
func (c *Controller) dropComparedPeers() {
	if c.isActive() && len(c.Store.Doubts.Gap().Peers) > 0 {
		c.judge(func(v *copies.View) { v.Compare() })
	}
}

func (c *Controller) hasCopyOfActive() bool {
	at := c.Receiver.Position()
	return at.SyncingGeneration == 0 && at.LogID != 0 && at.Generation == c.machine.Generation() && !c.owesGrants
}

// nameUnknown adds the peers that can end a doubt to its cause. doubt may be nil.
func (c *Controller) nameUnknown(doubt *copies.Doubt) {
	if gap := c.Store.Doubts.Gap(); doubt != nil && !gap.Lost && len(gap.Peers) > 0 {
		doubt.Cause += "; not yet compared with " + strings.Join(gap.Peers, ", ")
	}
}

// Recover implements [engine.Engine]. It ends the wait of a node for its peers, and the doubt
// of a node whose locks are not a copy.
func (c *Controller) Recover(dryRun bool, by string) (engine.Recovery, error) {
	s := c.Status()
	if s.Doubt == nil {
		s.Doubt = c.Store.Doubts.Current() // The status of a private node leaves out what only a door would wait for.
	}
	wait := c.endWait(dryRun)

	switch {
	case s.Doubt == nil && wait != nil:
		stats := c.Shards.Stats()
		return engine.Recovery{Doubt: wait, Held: stats.Holders, Waiting: stats.Waiting}, nil
	case s.Doubt == nil:
		return engine.Recovery{}, fmt.Errorf("%w: this node has lost no locks, and does not run replication quorum", engine.ErrCannotRecover)
	case s.IsCopy && s.Active != "":
		return engine.Recovery{}, fmt.Errorf("%w: this node has the locks of %s; recover that node", engine.ErrCannotRecover, s.Active)
	default:
		return c.EndDoubt(s.Doubt, dryRun, by), nil
	}
}
