package priority

import (
	"fmt"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
)

// Status implements [engine.Engine].
func (c *Controller) Status() engine.Status {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	if c.machine == nil {
		// A hanging disk can keep the node between two engines for long.
		return engine.Status{Moves: c.transitions.counts, Journal: c.Store.Journal.Status()}
	}
	s := engine.Status{
		Role: c.machine.Role(), Since: c.transitions.since, Generation: c.machine.Generation(),
		Active: c.activeAddr(), Position: c.position(), Moves: c.transitions.counts,
		Journal: c.Store.Journal.Status(),
	}
	s.Replication, s.Switching = c.describeMode()
	var addrs []string
	if c.hasPeers() {
		addrs, s.IsCopy = c.config.Peers, !c.isActive()
	} else if c.describeWait() != "" {
		addrs = []string{c.config.Advertise} // Its row has the reason for the wait.
	}
	if s.IsCopy {
		s.Waiting = c.machine.PeerInfo(s.Active).Waiting
	}
	c.CompleteStatus(&s, addrs, c.peerStatus)
	c.nameUnknown(s.Doubt)
	return s
}

func (c *Controller) peerStatus(addr string) (p engine.Peer, agreement *engine.PeerAgreement) {
	info, l := c.machine.PeerInfo(addr), c.links[addr]
	p = engine.Peer{
		Address: addr, This: addr == c.config.Advertise, Role: info.Role, Linked: l != nil, HeldOff: info.HeldOff,
		Trouble: c.trouble(addr, info.Trouble),
	}
	if p.Linked {
		agreement = &l.agreement
		p.Stalled, p.OtherMode = l.stalled, l.mode.InQuorum
	}
	switch {
	case c.isActive() && p.This:
		p.Synced = true
	case c.isActive() && p.Linked:
		p.Synced = l.InSync()
		p.Missing, p.Behind, p.Measured = c.Sender.Lag(l.Link)
	case !c.isActive() && c.machine.Following() != "":
		if p.This {
			info.Position = c.Receiver.Position()
			p.Missing, p.Behind, p.Measured = c.Receiver.Lag(c.announcedPosition())
		}
		p.Synced = p.Role != "" && info.Position.SyncingGeneration == 0 && info.Position.Generation == c.machine.Generation()
	}
	if p.Synced && p.Missing == 0 {
		p.Behind = 0
	}
	return p, agreement
}

// trouble returns a node's most important problem, or "".
func (c *Controller) trouble(addr, fromRole string) string {
	switch l, memory := c.links[addr], &c.Ledger.Memory; {
	case l == nil && c.dialErrors[addr].err != nil:
		return c.dialErrors[addr].err.Error()
	case l != nil && l.mode.InQuorum && !c.Env.Options().Quorum:
		return "it runs replication quorum, so it is no standby of this node; configure all nodes alike"
	case l != nil && l.stalled, addr == c.config.Advertise && c.fitness.Stalled:
		return "its disk hangs or fails, so it grants no locks"
	case addr == c.config.Advertise && c.describeWait() != "":
		return c.describeWait()
	case fromRole != "":
		return fromRole
	case addr == c.config.Advertise && !c.isActive() && c.Receiver.TooLarge():
		return logship.ErrNoMemory.Error()
	case l != nil && c.isActive() && !memory.CopyFits(l.CopyLimit()):
		return fmt.Sprintf("it has memory for %d MB of locks, and there are %d MB", l.CopyLimit()/1e6, memory.CopySize()/1e6)
	}
	return ""
}

// syncWarning tracks a time in which synchronous replication has no standby.
type syncWarning struct {
	// since is 0 outside of such a time.
	since  lockcore.Instant
	logged bool
}

// checkSync warns when synchronous replication protects nothing. It ignores gaps shorter than the
// failure timeout, which occur whenever a standby restarts.
func (c *Controller) checkSync() {
	w, o, now := &c.syncWarning, c.Env.Options(), c.Env.Now()
	switch inSync := c.Sender.CountInSync(); {
	case !o.Sync || !c.isActive() || !c.hasPeers() || inSync > 0:
		if w.logged {
			c.Env.Log().Info("synchronous replication restored, or no longer required", zap.String("event", "sync-restored"), zap.Int("in_sync", inSync))
		}
		*w = syncWarning{}
	case w.since == 0:
		w.since = max(now, 1)
	case !w.logged && w.since.Add(o.FailureTimeout) <= now:
		w.logged = true
		c.Env.Log().Warn("no standby is in sync: a crash of this node loses its locks despite synchronous replication", zap.String("event", "sync-lost"))
	}
}
