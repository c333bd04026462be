package priority

import (
	"cmp"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
)

// After a partition, each node has locks that the other lacks until the former rival is in sync. The
// rival saves its locks before it drops its journal, and the active node does if it stops before then.
// At the next start they are merged into whichever node is active.

// hasUnmerged reports whether a merge is unfinished, and the other node may lack locks of this one.
func (c *Controller) hasUnmerged() bool {
	if c.isActive() {
		return len(c.healing.merging) > 0
	}
	return c.owesGrants && c.Receiver.Replaced() == [shards.Count]bool{} // The copy follows the merge.
}

// keepUnmerged takes the locks of an unfinished merge, and returns their number. The caller then has
// the store write them.
func (c *Controller) keepUnmerged() (held int) {
	if c.hasUnmerged() {
		held = c.Store.KeepUnmerged()
		c.healing.keptUnmerged = c.healing.keptUnmerged || held > 0
	}
	return held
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
	}
	c.retireUnmerged()
}

// retireUnmerged deletes the saved locks once the active node has them.
func (c *Controller) retireUnmerged() {
	h := &c.healing
	if h.unmerged != nil {
		c.Env.Log().Info("finished the merge that the last stop had interrupted", zap.String("event", "unmerged-merged"), zap.Int("held", len(h.unmerged.Held)))
	}
	if h.unmerged != nil || h.keptUnmerged {
		h.unmerged, h.keptUnmerged = nil, false
		c.Store.DropUnmerged()
		c.Env.Go(c.Store.WriteUnmerged)
	}
}

// GiveUpUnmerged is for a node that enters a quorum, which merges nothing. It raises a doubt if a
// saved lock is still running.
func (c *Controller) GiveUpUnmerged() {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	h := &c.healing
	unmerged := cmp.Or(h.unmerged, c.Store.TakeUnmerged(), new(store.State))
	for range unmerged.Running(c.Env.Wall()) {
		c.Store.Doubts.Raise("this node entered a quorum with the locks of an unfinished merge", false)
		break
	}
	h.unmerged, h.keptUnmerged = nil, h.keptUnmerged || len(unmerged.Held) > 0
	c.retireUnmerged()
}
