package reconcile

import (
	"bytes"
	"math"
	"slices"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

const (
	// spansPerMessage keeps a message below the limit for control messages.
	spansPerMessage = 1 << 10
	// maxSpans bounds the ranges from one peer to 64 MiB. The locks in further ones end with their leases.
	maxSpans = 1 << 22
)

// takeover is the moment at which this node last became active.
type takeover struct {
	base copies.Ancestor
	at   lockcore.Instant
	// changes counts the merged holders that have changed the tables since.
	changes int
}

// NoteTakeover notes that this node becomes active on the copy at base.
func (r *Reconciler) NoteTakeover(base copies.Ancestor) {
	r.takeover = takeover{base: base, at: r.env.Now()}
}

// takeoverFor describes that moment for a merge with the peer. To decide about a holder, call it after reading
// the shard's time. An earlier result makes a new lease look older than the takeover.
func (r *Reconciler) takeoverFor(p *Peer) copies.Takeover {
	o := r.env.Options()
	t := copies.Takeover{Ago: r.env.Now().Since(r.takeover.at), LeaseFloor: o.LeaseFloor(o.MaxLease)}
	if r.takeover.changes == p.changes {
		t.Base = r.takeover.base
	}
	return t
}

func sendEnded(p *Peer, ended copies.Ended) {
	lineage := ended.Lineage
	for part := range slices.Chunk(ended.Tokens, spansPerMessage) {
		p.Link.QueueControl(engine.MergeMessage{Ended: &copies.Ended{Lineage: lineage, Tokens: part}})
		lineage = nil
	}
}

// AddEnded collects a part of the locks that the peer has seen end. They are released with the peer's grants
// of the same key, or after all grants. A key with a new holder would otherwise pass to a waiter.
func (p *Peer) AddEnded(part *copies.Ended) {
	if part.Lineage != nil {
		p.ended = *part
	} else if len(p.ended.Tokens) < maxSpans {
		p.ended.Tokens = append(p.ended.Tokens, part.Tokens...)
	}
}

// releaseEnded frees the places of those holders of a key that have ended at the peer.
func (r *Reconciler) releaseEnded(p *Peer, s *shards.Shard, at lockcore.Instant, key []byte) {
	if p.previewed == nil && p.ended.Tokens == nil {
		return
	}

	own := r.takeoverFor(p)
	for _, h := range s.Table.Holders(at, key, math.MaxInt) {
		previewed := p.previewed != nil && p.previewed.has(h.Token, key, r.claimantsFor(h.Owner)...)
		if previewed || p.ended.Includes(&h, own) {
			p.publish(s, s.Table.MergeRelease(at, key, h.Token), shards.Cause{})
		}
	}
}

// releaseAllEnded does that for the keys of which the peer has sent no grant.
func (r *Reconciler) releaseAllEnded(p *Peer) error {
	if p.ended.Tokens == nil {
		return nil
	}

	var lastKey []byte
	own := r.takeoverFor(p)
	for h := range r.Holders(r.env.Now(), [shards.Count]bool{}) {
		if bytes.Equal(h.Key, lastKey) || !p.ended.Includes(h, own) {
			continue
		}
		lastKey = bytes.Clone(h.Key)
		if err := r.mergeKey(p, lastKey, nil, nil); err != nil {
			return err
		}
	}
	return nil
}
