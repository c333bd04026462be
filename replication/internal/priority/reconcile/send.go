package reconcile

import (
	"bytes"
	"cmp"
	"iter"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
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

// Tables describes the tables of a node that has just stepped down, for a merge with the peer.
func (r *Reconciler) Tables(p *Peer, lineage copies.Lineage, skip [shards.Count]bool) copies.Returning {
	return copies.Returning{
		Lineage:  lineage,
		Holders:  r.Holders(r.env.Now(), skip),
		Takeover: func() copies.Takeover { return r.takeoverFor(p) },
	}
}

// Holders yields the holders in the tables, except for the skipped shards. Their times are as of now, or of
// a later decision. It holds no mutex while it yields, and copies only one shard at a time.
func (r *Reconciler) Holders(now lockcore.Instant, skip [shards.Count]bool) iter.Seq[*lockcore.Held] {
	return func(yield func(*lockcore.Held) bool) {
		var holders []lockcore.Held
		var keys []byte
		keep := func(h *lockcore.Held) {
			keys = append(keys, h.Key...)
			holders = append(holders, *h)
			holders[len(holders)-1].Key = keys[len(keys)-len(h.Key):]
		}

		for i := range shards.Count {
			if skip[i] {
				continue
			}
			holders, keys = holders[:0], keys[:0]
			r.shards.At(i).With(now, func(t *lockcore.Table, at lockcore.Instant) { t.Snapshot(at, keep, func(*lockcore.Waiting) {}) })
			for j := range holders {
				if !yield(&holders[j]) {
					return
				}
			}
		}
	}
}

// holdersPerSignOfLife takes some milliseconds to read.
const holdersPerSignOfLife = 1 << 16

// KeepAlive yields the holders, and sends the peer an empty message now and then. No heartbeat leaves while
// this node reads millions of locks, so the peer would otherwise declare it dead.
func (p *Peer) KeepAlive(holders iter.Seq[*lockcore.Held]) iter.Seq[*lockcore.Held] {
	return func(yield func(*lockcore.Held) bool) {
		count := 0
		for h := range holders {
			count++
			if count%holdersPerSignOfLife == 0 {
				p.Link.QueueControl(engine.MergeMessage{})
			}
			if !yield(h) {
				return
			}
		}
	}
}

// Send sends a merge to the active node, and returns the number of its grants.
func (r *Reconciler) Send(p *Peer, m copies.Merge) (grants int) {
	sendEnded(p, m.Ended)
	p.Link.QueueControl(engine.MergeMessage{Grants: r.kindOf(m)})
	grants = r.sendHolders(p, m.Grants)

	if m.Renewals != nil {
		p.Link.QueueControl(engine.MergeMessage{Grants: engine.Renewals})
		r.sendHolders(p, m.Renewals)
	}
	return grants
}

func (r *Reconciler) kindOf(m copies.Merge) engine.GrantKind {
	switch {
	case !m.Replicated:
		return engine.Answered
	case r.env.Options().Sync:
		return engine.Unanswered
	}
	return engine.Unreplicated
}

func (r *Reconciler) sendHolders(p *Peer, holders iter.Seq[*lockcore.Held]) (count int) {
	frames := grantFrames{chunkSize: r.env.Sizes.Chunk}
	for h := range holders {
		count++
		frames.add(h)
		frames.sendFull(p.Link)
	}
	frames.endFrame()
	frames.sendFull(p.Link)
	return count
}
