package cluster

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/shards"
)

// After a partition, each node has locks that the other lacks until the former rival is in sync. A
// node that stops before then saves its locks. At its next start they are merged into whichever node
// is active.

// unmergedTimeout bounds the reading of the file, which delays the start.
const unmergedTimeout = time.Second

// hasUnmerged reports whether a merge is unfinished, and the other node may lack locks of this one.
func (c *Controller) hasUnmerged() bool {
	if c.isActive() {
		return len(c.healing.merging) > 0
	}
	return c.owesGrants && c.Receiver.Replaced() == [shards.Count]bool{} // The copy follows the merge.
}

func (c *Controller) loadUnmerged() {
	ctx, cancel := context.WithTimeout(c.startup.ctx, unmergedTimeout)
	defer cancel()
	c.healing.unmerged = c.Store.LoadUnmerged(ctx)
}

// sendUnmerged must precede a join.
func (c *Controller) sendUnmerged(l *link) {
	if u := c.healing.unmerged; u != nil {
		c.Reconciler.SendUnmerged(&l.merge, u.Running(c.Env.Wall()))
	}
}

// mergeUnmerged runs before the tables of this node decide.
func (c *Controller) mergeUnmerged() {
	if u := c.healing.unmerged; u != nil {
		c.Reconciler.MergeUnmerged(u.Running(c.Env.Wall()))
		c.retireUnmerged()
	}
}

// retireUnmerged deletes the file once the active node has its locks.
func (c *Controller) retireUnmerged() {
	if u := c.healing.unmerged; u != nil {
		c.healing.unmerged = nil
		c.Env.Log().Info("finished the merge that the last stop had interrupted", zap.String("event", "unmerged-merged"), zap.Int("held", len(u.Held)))
		c.Env.Go(c.Store.DeleteUnmerged)
	}
}
