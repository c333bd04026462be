package reconcile

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"math"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// The holders of a key travel in one frame, and are merged under one hold of the shard's mutex. A
// waiter that was granted between them would displace the later ones with its greater token.

// maxGrantsFrame is the size at which even the holders of one key are split.
const maxGrantsFrame = peer.MaxFrame / 2

// grantFrames packs locks into Grants frames.
type grantFrames struct {
	// chunkSize replaces [logship.ChunkSize], unless it is 0.
	chunkSize        int
	full             logship.Chunks
	current, lastKey []byte
}

func (g *grantFrames) add(h *lockcore.Held) {
	if size := len(g.current); size >= maxGrantsFrame || size >= cmp.Or(g.chunkSize, logship.ChunkSize) && !bytes.Equal(h.Key, g.lastKey) {
		g.endFrame()
	}
	if g.current == nil {
		g.current = append(g.full.Buffer(), byte(oplog.Grants))
	}
	g.current, g.lastKey = oplog.AppendHeld(g.current, h), append(g.lastKey[:0], h.Key...)
}

func (g *grantFrames) endFrame() {
	if g.current != nil {
		g.full.Push(g.current)
		g.current = nil
	}
}

func (g *grantFrames) sendFull(l *logship.Link) {
	for !g.full.Empty() {
		l.Queue(g.full.Pop())
	}
}

// SendGrants sends this node's locks to the active node, except for the skipped shards. It sends
// shard by shard, so that the peer keeps hearing from this node.
func (r *Reconciler) SendGrants(p *Peer, skip [shards.Count]bool) {
	frames := grantFrames{chunkSize: r.env.Sizes.Chunk}
	add, sole := frames.add, soleHolders{send: frames.add}
	if !p.Link.ReadsShared && r.shards.HasShared() {
		add = sole.add
	}
	for i := range shards.Count {
		if skip[i] {
			continue
		}
		r.shards.At(i).With(r.env.Now(), func(t *lockcore.Table, at lockcore.Instant) {
			t.Snapshot(at, add, func(*lockcore.Waiting) {})
		})
		frames.sendFull(p.Link)
	}
	sole.finish(r.env.Log(), p.Link.Addr())
	frames.endFrame()
	frames.sendFull(p.Link)
}

// MergeGrants merges one frame of a peer's locks. After [shards.ErrNotDeciding], pass the same
// frame again later.
func (r *Reconciler) MergeGrants(p *Peer, records []byte) error {
	var owners oplog.Owners
	var holders []lockcore.Held
	err := oplog.ReadRecords(records, &owners, func(h *lockcore.Held) (err error) {
		if len(holders) > 0 && !bytes.Equal(h.Key, holders[0].Key) {
			err = r.mergeKey(p, holders)
			holders = holders[:0]
		}
		r.shards.Tokens.Observe(h.Token)
		holders = append(holders, *h)
		return err
	}, func(*lockcore.Waiting) error { return oplog.ErrMalformed })
	if err == nil && len(holders) > 0 {
		err = r.mergeKey(p, holders)
	}
	if err != nil {
		return fmt.Errorf("merging the grants of %s: %w", p.Link.Addr(), err)
	}
	return nil
}

func (r *Reconciler) mergeKey(p *Peer, holders []lockcore.Held) error {
	s := r.shards.Of(holders[0].Key)
	at, ok := s.Lock(r.env.Now())
	if !ok && !r.InDoubt {
		s.Unlock()
		return shards.ErrNotDeciding
	}
	if p.previewed != nil && holders[0].Limit.Shared() {
		r.releasePreviewed(p, s, at, holders[0].Key)
	}
	for i := 0; ; i++ {
		effects, err := r.mergeLock(p, s, at, &holders[i])
		cause := shards.Cause{MergedToken: holders[i].Token}
		if err != nil || i == len(holders)-1 {
			s.Commit(effects, cause)
			return err
		}
		s.Publish(effects, cause)
	}
}

// releasePreviewed frees the places of the key's holders that were released at the peer.
func (r *Reconciler) releasePreviewed(p *Peer, s *shards.Shard, at lockcore.Instant, key []byte) {
	for _, h := range s.Table.Holders(at, key, math.MaxInt) {
		if p.previewed.has(h.Token, key, r.claimantsFor(h.Owner)...) {
			s.Publish(s.Table.MergeRelease(at, key, h.Token), shards.Cause{})
		}
	}
}

func (r *Reconciler) mergeLock(p *Peer, s *shards.Shard, at lockcore.Instant, h *lockcore.Held) (effects []lockcore.Effect, err error) {
	switch {
	case r.wasReleased(h.Token, h.Key, h.Owner):
	case p.saved != nil:
		effects, err = r.mergeSaved(p.saved, s, at, h)
	default:
		r.DropHistory()
		effects, err = mergeHolder(s.Table, at, h, p.Kind)
	}
	r.noteConflicts(p, effects)
	return effects, err
}

// mergeHolder merges the lease of a holder that the table has had, or else the holder itself.
func mergeHolder(t *lockcore.Table, at lockcore.Instant, h *lockcore.Held, kind engine.GrantKind) ([]lockcore.Effect, error) {
	if effects := t.MergeRenewal(at, h); len(effects) > 0 || kind == engine.Renewals {
		return effects, nil
	}
	return t.Merge(at, h)
}

// SendHolders sends locks that are not in this node's shards, like a rival's grants. The holders of
// a key must be together. It returns their number.
func (r *Reconciler) SendHolders(p *Peer, holders iter.Seq[*lockcore.Held]) (count int) {
	frames := grantFrames{chunkSize: r.env.Sizes.Chunk}
	add, sole := frames.add, soleHolders{send: frames.add}
	if !p.Link.ReadsShared {
		add = sole.add
	}
	for h := range holders {
		count++
		add(h)
		frames.sendFull(p.Link)
	}
	sole.finish(r.env.Log(), p.Link.Addr())
	frames.endFrame()
	frames.sendFull(p.Link)
	return count
}

// MergeHolders merges such locks into this node's own shards, before they decide. The history stays
// complete, because these grants are older than it. It returns their number.
func (r *Reconciler) MergeHolders(kind engine.GrantKind, holders iter.Seq[*lockcore.Held]) (count int) {
	return r.mergeOwn(kind, holders, true)
}

// MergeIntoCopy is like MergeHolders for shards that no log continues. It records only the conflicts.
func (r *Reconciler) MergeIntoCopy(kind engine.GrantKind, holders iter.Seq[*lockcore.Held]) {
	r.mergeOwn(kind, holders, false)
}

func (r *Reconciler) mergeOwn(kind engine.GrantKind, holders iter.Seq[*lockcore.Held], publish bool) (count int) {
	self := Peer{Kind: kind}
	defer r.ReportConflicts(&self)
	for h := range holders {
		count++
		r.shards.Tokens.Observe(h.Token)
		s := r.shards.Of(h.Key)
		at, _ := s.Lock(r.env.Now())
		effects, _ := mergeHolder(s.Table, at, h, kind) // It fails only for an invalid holder, which it leaves out.
		r.noteConflicts(&self, effects)
		if publish {
			s.Publish(effects, shards.Cause{MergedToken: h.Token})
		}
		s.Unlock()
	}
	return count
}
