package reconcile

import (
	"bytes"
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
)

// soleHolders reduces each key to one exclusive holder, for an active node that cannot read shared
// locks. The greatest token stays, as in any merge of holders that do not tolerate each other.
type soleHolders struct {
	send func(*lockcore.Held)
	// best is the current key's holder so far. Its token is 0 if there is none.
	best lockcore.Held
	lost lostLocks
}

// add takes the next holder of a snapshot, in which the holders of a key are together.
func (s *soleHolders) add(h *lockcore.Held) {
	if h.Left == 0 {
		return
	}
	if !bytes.Equal(h.Key, s.best.Key) {
		s.flush()
	} else if s.lost.add(h.Key); h.Token < s.best.Token {
		return
	}
	key := append(s.best.Key[:0], h.Key...)
	s.best = *h
	s.best.Key, s.best.Limit = key, lockcore.Exclusive
}

func (s *soleHolders) flush() {
	if s.best.Token != 0 {
		s.send(&s.best)
	}
}

// finish sends the last key, and logs the holders that were left out.
func (s *soleHolders) finish(log *zap.Logger, addr string) {
	if s.flush(); s.lost.count > 0 {
		log.Warn("dropped shared locks: the active node is of an older release, and keeps one holder of each key",
			zap.String("event", "shared-locks-lost"), zap.String("peer", addr), zap.Int("held", s.lost.count), zap.Strings("keys", s.lost.keys))
	}
}

// lostLocks counts the locks that could not be restored or merged.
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
