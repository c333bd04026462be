package reconcile

import (
	"iter"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// savedLocks tracks the merge of one latecomer's locks.
type savedLocks struct {
	generation uint64
	downtime   time.Duration
	merged     int
	lost       lostLocks
}

// BeginSaved notes that the peer's next grants are saved locks.
func (p *Peer) BeginSaved(msg *engine.MergeMessage) {
	if p.saved == nil {
		p.saved = new(savedLocks)
	}
	p.saved.generation, p.saved.downtime = msg.SavedGeneration, msg.Downtime
}

// EndSaved logs the result of merging the peer's saved locks, if it sent any. It returns how many of
// them are lost, and their generation.
func (r *Reconciler) EndSaved(p *Peer) (lost int, generation uint64) {
	if p.saved == nil {
		return 0, 0
	}
	p.saved.lost.log(r.env.Log(), p.Link.Addr())
	if p.saved.merged > 0 {
		r.env.Log().Info("restored the locks that a peer had saved",
			zap.String("event", "stored-locks-merged"), zap.String("peer", p.Link.Addr()), zap.Int("held", p.saved.merged))
	}

	lost, generation = p.saved.lost.count, p.saved.generation
	p.saved = nil
	return lost, generation
}

// mergeSaved restores a saved lock in a locked shard, unless the key was granted since or the holder
// has given up. Shared grants only displace a shared lock that does not fit beside them.
func (r *Reconciler) mergeSaved(saved *savedLocks, s *shards.Shard, now lockcore.Instant, h *lockcore.Held) ([]lockcore.Effect, error) {
	decisions, key := r.history.decisions[s.Index()], fingerprintOf(h.Key)
	gaveUp := decisions[key.endedAcquire(h.Owner, h.Tag)] ||
		slices.ContainsFunc(r.claimantsFor(h.Owner), func(by claimant) bool { return decisions[key.endedToken(h.Token, by)] })
	granted := decisions[key] || decisions[key.sharedGrant()]
	expiredFor := saved.downtime - h.Lease // At least: no more than the full lease was left.
	switch complete := r.HasHistory(); {
	case complete && gaveUp:
		return nil, nil
	case !complete || saved.generation < r.history.minGeneration:
		if expiredFor < 0 {
			saved.lost.addUnlessHeld(s.Table, now, h)
		}
		return nil, nil
	case granted && expiredFor >= now.Since(r.history.began):
		return nil, nil // The lease ended before the next grant, so there was no conflict.
	case decisions[key], granted && !h.Limit.Shared():
		r.history.add(s.Index(), key.endedToken(h.Token, privileged)) // Another latecomer may have it too.
		return s.Table.Reject(now, h), nil
	}

	if raised := s.Table.MergeLimit(now, h); len(raised) > 0 {
		return raised, nil
	}

	effects, err := s.Table.Merge(now, h)
	for i := range effects {
		switch e := &effects[i]; {
		case e.Kind == lockcore.Granted && e.Token == h.Token && !e.Echo:
			saved.merged++ // There is no grant if this node started with the same lock.
		case e.Kind == lockcore.Conflicted:
			r.history.add(s.Index(), key.endedToken(e.Lost.Token, privileged))
		}
	}
	return effects, err
}

// LogLostLocks logs this node's own saved locks that the tables lack, and returns their number.
func (r *Reconciler) LogLostLocks(self string, saved iter.Seq[*lockcore.Held]) int {
	var lost lostLocks
	for h := range saved {
		r.shards.Of(h.Key).With(0, func(t *lockcore.Table, at lockcore.Instant) { lost.addUnlessHeld(t, at, h) })
	}
	lost.log(r.env.Log(), self)
	return lost.count
}

// lostLocks counts the locks that could not be restored or merged.
type lostLocks struct {
	count int
	keys  []string
}

const maxLoggedKeys = 20

func (l *lostLocks) addUnlessHeld(t *lockcore.Table, now lockcore.Instant, h *lockcore.Held) {
	if seen, _, _ := t.Look(now, h.Key, 0); seen.Token == h.Token || h.Limit.Shared() && t.HasHeld(h.Key, h.Token) {
		return
	}
	l.add(h.Key)
}

func (l *lostLocks) add(key []byte) {
	if l.count++; len(l.keys) < maxLoggedKeys && !slices.Contains(l.keys, string(key)) {
		l.keys = append(l.keys, string(key))
	}
}

func (l *lostLocks) log(log *zap.Logger, savedBy string) {
	if l.count > 0 {
		log.Warn("dropped saved locks: the active node cannot tell which of them were released since",
			zap.String("event", "stored-locks-lost"), zap.String("stored_by", savedBy), zap.Int("held", l.count), zap.Strings("keys", l.keys))
	}
}
