package reconcile

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
)

// savedLocks tracks the merge of locks without which the cluster has started. See [copies.Merge.Outage].
type savedLocks struct {
	downtime time.Duration
	merged   int
	lost     lostLocks
}

// BeginSaved notes that the peer's next grants have the lease floor, and were saved that long ago.
func (p *Peer) BeginSaved(downtime time.Duration) { p.saved = &savedLocks{downtime: downtime} }

// SentSaved reports whether BeginSaved was called since the peer's last join.
func (p *Peer) SentSaved() bool { return p.saved != nil }

// hasLapsed reports whether only the lease floor keeps a holder. s may be nil.
func (s *savedLocks) hasLapsed(h *lockcore.Held) bool { return s != nil && s.downtime >= h.Lease }

// count notes the outcome of one holder's merge. s may be nil.
func (s *savedLocks) count(h *lockcore.Held, effects []lockcore.Effect) {
	if s == nil {
		return
	}
	for i := range effects {
		switch e := &effects[i]; {
		case e.Kind == lockcore.Granted && e.Token == h.Token && !e.Echo:
			s.merged++
		case e.Kind == lockcore.Conflicted && e.Lost.Token == h.Token && !s.hasLapsed(h):
			s.lost.add(h.Key)
		}
	}
}

func (s *savedLocks) log(log *zap.Logger, addr string) {
	if s.merged > 0 {
		log.Info("restored the locks that a peer had saved", zap.String("event", "stored-locks-merged"), zap.String("peer", addr), zap.Int("held", s.merged))
	}
	if s.lost.count > 0 {
		log.Warn("dropped saved locks: their keys were granted again while their node was away",
			zap.String("event", "stored-locks-lost"), zap.String("stored_by", addr), zap.Int("held", s.lost.count), zap.Strings("keys", s.lost.keys))
	}
}

// lostLocks counts the locks that could not be restored.
type lostLocks struct {
	count int
	keys  []string
}

const maxLoggedKeys = 20

func (l *lostLocks) add(key []byte) {
	l.count++
	if len(l.keys) < maxLoggedKeys && !slices.Contains(l.keys, string(key)) {
		l.keys = append(l.keys, string(key))
	}
}
