package priority

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/role"
)

// send sends a message of the role machine, with the facts that the machine does not know.
func (c *Controller) send(addr string, message role.Message) {
	l := c.links[addr]
	if l == nil {
		return
	}
	msg := engine.ControlMessage{Message: message}
	if msg.Offer != nil {
		msg.Offer = new(*msg.Offer)
		msg.Offer.Index = c.Sender.Position().Index
	}
	if msg.Heartbeat != nil {
		msg.Heartbeat = c.completeHeartbeat(*msg.Heartbeat, addr)
		msg.MergesSaved = c.isActive()
		msg.Doubt, msg.Stalled = c.Store.Doubts.Current(), c.fitness.Stalled
		msg.Copy = c.unsentCopy(l)
		if msg.Heartbeat.Active == c.config.Advertise {
			msg.Secured, msg.LateCall = c.Store.Journal.Secured(), c.disks.lateCall
		} else if !msg.Heartbeat.Unreachable && !c.disks.timing && c.Store.Journal.FollowsQuickly(c.followed.Generation) {
			// This invites a slow active node to yield. An unreachable node would hand the role straight back.
			msg.QuickIn = c.followed.Generation
		}
		if !c.isActive() {
			msg.DiskTime = new(c.disks.own)
		}
		c.CompleteHeartbeat(&msg, &l.agreement)
		msg.ModeMessage = c.modeMessage()
	}
	l.QueueControl(msg)
}

// SendHeartbeats implements [engine.Engine].
func (c *Controller) SendHeartbeats() {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.step(role.Changed{})
}

func (c *Controller) completeHeartbeat(h role.Heartbeat, to string) *role.Heartbeat {
	h.SecretMark = c.Agreement.SecretMark(to)
	if c.isActive() {
		h.Waiting = new(c.Ledger.Waiters.Used())
	}
	return &h
}

// handleInOrder postpones grants and tombstones while this node may not decide. The peer's join
// waits behind them, because its copy must include them.
func (c *Controller) handleInOrder(l *link, frame []byte) error {
	err := c.handleFrame(l, oplog.Kind(frame[0]), frame[1:])
	if errors.Is(err, shards.ErrNotDeciding) {
		l.postponed = append(l.postponed, slices.Clone(frame))
		return nil
	}
	return err
}

func (c *Controller) retryPostponed() {
	for _, l := range c.sortedLinks() {
		if c.links[l.Addr()] != l {
			continue // Another peer's frames have caused its removal.
		}
		frames := l.postponed
		l.postponed = nil
		for _, frame := range frames {
			if err := c.handleInOrder(l, frame); err != nil {
				l.Close(err)
				break
			}
		}
	}
}

func (c *Controller) handleFrame(l *link, kind oplog.Kind, body []byte) error {
	switch kind {
	case oplog.Control:
		return c.handleControl(l, body)
	case oplog.Join:
		return c.handleJoin(l, body)
	case oplog.Ack:
		ack, err := oplog.ReadAck(body)
		if err == nil {
			c.Sender.HandleAck(l.Link, ack)
		}
		return err
	case oplog.Grants:
		return c.mergeIfActive(l, func() error { return c.Reconciler.MergeGrants(&l.merge, body) })
	case oplog.Begin, oplog.Entries, oplog.Snapshot, oplog.End:
		return c.Receiver.HandleFrame(l.Link, kind, body)
	}
	return fmt.Errorf("%w: kind %q", oplog.ErrMalformed, byte(kind))
}

func (c *Controller) mergeIfActive(l *link, merge func() error) error {
	switch {
	case len(l.postponed) > 0:
		return shards.ErrNotDeciding
	case !c.isActive():
		return nil // The peer will find the active node and send it there.
	}
	return merge()
}

func (c *Controller) handleControl(l *link, body []byte) error {
	var msg engine.ControlMessage
	if err := oplog.ReadControl(body, &msg); err != nil {
		return err
	}
	switch {
	case msg.Memory != nil:
		c.Sender.SetCopyLimit(l.Link, *msg.Memory)
	case len(msg.Released)+len(msg.Claimed) > 0:
		return c.mergeIfActive(l, func() error { return c.Reconciler.MergeTombstones(&l.merge, &msg.MergeMessage) })
	case (msg.SavedGeneration != 0 || msg.Grants != "" || msg.Ended != nil) && len(l.postponed) > 0:
		return shards.ErrNotDeciding // A postponed join would end this merge before its grants.
	case msg.SavedGeneration != 0:
		l.merge.BeginSaved(msg.Downtime)
	case msg.Grants != "":
		l.merge.Kind = msg.Grants
	case msg.Ended != nil:
		l.merge.AddEnded(msg.Ended)
	default:
		c.handleRoleMessage(l, &msg)
	}
	return nil
}

func (c *Controller) handleRoleMessage(l *link, msg *engine.ControlMessage) {
	if msg.Heartbeat != nil {
		l.peer.Hear(msg.Heartbeat.Seen)
		c.wait.metAt = cmp.Or(c.wait.metAt, c.Env.Now(), 1)
		l.mergesSaved = msg.MergesSaved
		l.mode, l.stalled, l.quickIn = msg.ModeMessage, msg.Stalled, msg.QuickIn
		l.diskTime = msg.DiskTime
		c.checkQuorum()
		c.heardCopy(l, msg)
		c.HeardHeartbeat(msg, &l.agreement)
	}
	if msg.Offer != nil {
		c.transitions.offeredAt = c.Env.Now()
	}
	c.step(role.Received{Peer: l.Addr(), Message: msg.Message})
	if msg.Heartbeat != nil && c.following() == l.Addr() {
		c.heardActive(l)
		c.timeDisk(msg.LateCall)
	}
}

func (c *Controller) handleJoin(l *link, body []byte) error {
	if len(l.postponed) > 0 {
		return shards.ErrNotDeciding
	}
	join, err := oplog.ReadJoin(body)
	if err != nil {
		return err
	}

	if l.merge.SentSaved() {
		l.peer.Copy.Merges = true // It may have saved them after its last heartbeat.
	}
	if err := c.mergeIfActive(l, func() error { return c.Reconciler.Finish(&l.merge) }); err != nil {
		return err
	}
	l.merge.Reset()
	c.serveJoin(l, join)
	return nil
}

// serveJoin starts sending a copy. A peer that asked the wrong node learns so from a heartbeat.
func (c *Controller) serveJoin(l *link, join oplog.JoinFrame) {
	switch {
	case join.Fetch && !c.isActive():
		c.Sender.StartFetch(l.Link, join, c.Receiver.Position())
	case !join.Fetch && c.isActive() && join.Generation == c.machine.Generation():
		c.grantsArrived(l) // A rival sends them before its join.
		c.compareJoiner(l)
		if c.links[l.Addr()] == l && c.isActive() { // The comparison has run the role machine.
			c.Sender.StartSync(l.Link, join)
			c.secureMerged(l)
		}
	default:
		c.step(role.CopyAdvanced{})
	}
}
