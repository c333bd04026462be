package reconcile

import (
	"iter"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// SendUnmerged sends locks that are not in this node's shards, like a rival's grants. The holders of
// a key must be together.
func (r *Reconciler) SendUnmerged(p *Peer, holders iter.Seq[*lockcore.Held]) {
	var frames grantFrames
	add, sole := frames.add, soleHolders{send: frames.add}
	if !p.Link.ReadsShared {
		add = sole.add
	}
	for h := range holders {
		add(h)
		frames.sendFull(p.Link)
	}
	sole.finish(r.env.Log(), p.Link.Addr())
	frames.endFrame()
	frames.sendFull(p.Link)
}

// MergeUnmerged merges such locks into this node's own shards, before they decide. The history stays
// complete, because these grants are older than it.
func (r *Reconciler) MergeUnmerged(holders iter.Seq[*lockcore.Held]) {
	var self Peer
	defer r.ReportConflicts(&self)
	for h := range holders {
		r.shards.Tokens.Observe(h.Token)
		s := r.shards.Of(h.Key)
		at, _ := s.Lock(r.env.Now())
		effects, _ := s.Table.Merge(at, h) // It fails only for an invalid holder, which it leaves out.
		r.noteConflicts(&self, effects)
		s.Publish(effects, shards.Cause{MergedToken: h.Token})
		s.Unlock()
	}
}
