package reconcile

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// MergeGrants merges one frame of a peer's locks. After [shards.ErrNotDeciding], pass the same
// frame again later.
func (r *Reconciler) MergeGrants(p *Peer, records []byte) error {
	var holders []*lockcore.Held
	err := oplog.ReadRecords(records, new(oplog.Owners), func(h *lockcore.Held) error {
		holders = append(holders, new(*h))
		return nil
	}, func(*lockcore.Waiting) error { return oplog.ErrMalformed })
	if err == nil {
		_, err = r.mergeHolders(p, slices.Values(holders))
	}
	if err != nil {
		return fmt.Errorf("merging the grants of %s: %w", p.Link.Addr(), err)
	}
	return nil
}

// Finish completes the merge of a peer that has sent all its locks. After [shards.ErrNotDeciding], call it
// again later.
func (r *Reconciler) Finish(p *Peer) error {
	if err := r.releaseAllEnded(p); err != nil {
		return err
	}
	if p.saved != nil {
		p.saved.log(r.env.Log(), p.Link.Addr())
	}
	return nil
}

// Reset forgets what the peer has said about its grants. It says that again with its next join.
func (p *Peer) Reset() {
	p.Kind = ""
	p.ended = copies.Ended{}
	p.changes = 0
	p.saved = nil
}

// MergeOwn merges this node's saved locks into its shards, before they decide. downtime is their age if they
// have the lease floor, and otherwise 0. It returns the number of grants.
func (r *Reconciler) MergeOwn(m copies.Merge, downtime time.Duration) (grants int) {
	return r.mergeLocally(&Peer{target: openingTables, saved: &savedLocks{downtime: downtime}}, m)
}

// MergeIntoCopy is like MergeOwn for shards that no log continues. It records only the conflicts.
func (r *Reconciler) MergeIntoCopy(m copies.Merge) {
	r.takeover = takeover{}
	r.mergeLocally(&Peer{target: copiedTables}, m)
}

// mergeLocally ignores errors, because these shards need not decide, and their holders were valid in a table.
func (r *Reconciler) mergeLocally(p *Peer, m copies.Merge) (grants int) {
	p.ended = m.Ended
	p.Kind = r.kindOf(m)
	grants, _ = r.mergeHolders(p, m.Grants)

	if m.Renewals != nil {
		p.Kind = engine.Renewals
		_, _ = r.mergeHolders(p, m.Renewals)
	}
	_ = r.releaseAllEnded(p)
	r.ReportConflicts(p)
	return grants
}

// mergeHolders merges holders key by key, and returns their number. Their keys must stay valid meanwhile.
func (r *Reconciler) mergeHolders(p *Peer, holders iter.Seq[*lockcore.Held]) (count int, err error) {
	var ofKey []lockcore.Held
	pools := r.shards.Pools.AllMembers()
	for h := range holders {
		if len(ofKey) > 0 && !bytes.Equal(h.Key, ofKey[0].Key) {
			if err := r.mergeKey(p, ofKey[0].Key, ofKey, pools); err != nil {
				return count, err
			}
			ofKey = ofKey[:0]
		}
		r.shards.Tokens.Observe(h.Token)
		ofKey = append(ofKey, *h)
		count++
	}

	if len(ofKey) == 0 {
		return 0, nil
	}
	return count, r.mergeKey(p, ofKey[0].Key, ofKey, pools)
}

// mergeKey releases the key's holders that have ended at the peer, and then merges the peer's holders.
func (r *Reconciler) mergeKey(p *Peer, key []byte, holders []lockcore.Held, pools map[string][]string) error {
	s := r.shards.Of(key)
	at, mayDecide := s.Lock(r.env.Now())
	switch {
	case p.target != activeTables:
		defer s.Unlock()
	case mayDecide, r.InDoubt:
		defer s.Commit(nil, shards.Cause{})
	default:
		s.Unlock()
		return shards.ErrNotDeciding
	}

	r.releaseEnded(p, s, at, key)
	for i := range holders {
		h := &holders[i]
		effects, err := r.mergeHolder(p, s.Table, at, h, pools)
		if err != nil {
			return err
		}
		if len(effects) == 0 {
			continue
		}

		p.changes++
		r.takeover.changes++
		p.saved.count(h, effects)
		if !p.saved.hasLapsed(h) {
			r.noteConflicts(p, effects)
		}
		p.publish(s, effects, shards.Cause{MergedToken: h.Token})
	}
	return nil
}

// mergeHolder merges the lease of a holder that the table has had, or else the holder itself.
func (r *Reconciler) mergeHolder(p *Peer, t *lockcore.Table, at lockcore.Instant, h *lockcore.Held, pools map[string][]string) ([]lockcore.Effect, error) {
	if r.wasReleased(h.Token, h.Key, h.Owner) {
		return nil, nil
	}
	if p.saved.hasLapsed(h) && !t.Vacancy(&lockcore.Member{Key: h.Key, Limit: h.Limit}, h.Owner, h.Tag).Free {
		return nil, nil // It displaces nobody, even if a clock that was set back has given it the greater token.
	}

	effects := t.MergeRenewal(at, h)
	if len(effects) > 0 || p.Kind == engine.Renewals || r.isSettled(p, h, pools) {
		return effects, nil
	}
	return t.Merge(at, h)
}

func (p *Peer) publish(s *shards.Shard, effects []lockcore.Effect, cause shards.Cause) {
	if p.target != copiedTables {
		s.Publish(effects, cause)
	}
}
