package store

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
)

// unmergedFile has the holders of a node that stopped while it merged its locks with another node's.
// It has the format of a state file, but no later generation voids it, because the other node may
// still lack these locks.
const unmergedFile = "unmerged"

// SaveUnmerged writes the holders of the suspended shards for the next start, and logs the result.
func (s *Store) SaveUnmerged() {
	e := NewEncoder(0, s.env.Wall())
	if s.shards.Walk(e.AddHeld, func(*lockcore.Waiting) {}); e.held == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	log := s.env.Log().With(zap.String("file", s.prefix+unmergedFile), zap.Int("held", e.held))
	if err := s.storage.Store(ctx, s.prefix+unmergedFile, e.Finish()); err != nil {
		log.Error("stopping during a merge, and could not save the locks: the other node may grant held keys",
			zap.String("event", "unmerged-not-stored"), zap.Error(err))
		return
	}
	log.Warn("stopping during a merge: saved the locks, but the other node may grant their keys until this node is started again",
		zap.String("event", "unmerged-stored"))
}

// LoadUnmerged returns what SaveUnmerged wrote, or nil. It logs any errors.
func (s *Store) LoadUnmerged(ctx context.Context) (unmerged *State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	file, err := s.storage.Load(ctx, s.prefix+unmergedFile)
	if err == nil {
		unmerged, err = Decode(file)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.env.Log().Warn("cannot read whether a merge was left unfinished: the next start tries again", zap.String("event", "unmerged-not-read"),
			zap.String("file", s.prefix+unmergedFile), zap.Error(err))
	}
	return unmerged
}

// DeleteUnmerged removes the loaded file once the active node has merged it. A file that stays is
// merged again, which can only keep keys held.
func (s *Store) DeleteUnmerged() {
	s.Journal.Commit()
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.env.Context, Timeout)
	defer cancel()
	_ = s.storage.Delete(ctx, s.prefix+unmergedFile)
}

// Running yields the holders whose leases have not ended, with their times as of now.
func (s *State) Running(now time.Time) iter.Seq[*lockcore.Held] {
	downtime := max(0, now.Sub(s.Written))
	return func(yield func(*lockcore.Held) bool) {
		for _, h := range s.Held {
			if h.Left, h.Age = h.Left-downtime, max(h.Age, h.Age+downtime); h.Left > 0 && !yield(&h) {
				return
			}
		}
	}
}
