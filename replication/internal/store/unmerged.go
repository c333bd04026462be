package store

import (
	"errors"
	"iter"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/journal"
)

// unmergedNote has the holders of a node that merges its locks with another node's. It has the format
// of a state file, but no later generation voids it, because the other node may still lack these locks.
const unmergedNote = "unmerged"

// KeepUnmerged takes the holders of the suspended shards for the next start, and returns their number.
// It does not block. WriteUnmerged must follow.
func (s *Store) KeepUnmerged() (held int) {
	e := NewEncoder(0, s.env.Wall())
	if s.shards.Walk(e.AddHeld, func(*lockcore.Waiting) {}); e.held > 0 {
		s.unmergedChange.Store(new(e.Finish()))
	}
	return e.held
}

// DropUnmerged forgets the holders once the active node has them. It does not block. WriteUnmerged
// must follow. Holders that stay on the disk are merged again, which can only keep keys held.
func (s *Store) DropUnmerged() { s.unmergedChange.Store(new([]byte)) }

// WriteUnmerged puts the last change on the disk, and logs a failure.
func (s *Store) WriteUnmerged() {
	s.unmergedMu.Lock()
	defer s.unmergedMu.Unlock()
	err := errors.New("the node has no directory for a journal")
	switch file, dir := s.unmergedChange.Swap(nil), s.Journal.dir; {
	case file == nil:
		return
	case len(*file) == 0:
		if dir != nil && s.Journal.Commit() {
			_ = dir.Remove(unmergedNote)
		}
		return
	case dir != nil:
		err = journal.WriteNote(dir, unmergedNote, *file)
	}
	if err != nil {
		s.env.Log().Warn("cannot save the locks for a merge: they are lost if this node stops before it ends",
			zap.String("event", "unmerged-not-stored"), zap.Error(err))
	}
}

// loadUnmerged raises a doubt if the note is damaged.
func (s *Store) loadUnmerged(dir journal.Dir) error {
	file, err := journal.ReadNote(dir, unmergedNote)
	if file != nil {
		s.unmerged, err = Decode(file)
	}
	if errors.Is(err, journal.ErrChecksum) || errors.Is(err, ErrBadState) {
		s.Doubts.Raise("the locks of an unfinished merge are lost: "+err.Error(), s.env.Options().Durable())
		s.Doubts.save()
		return dir.Remove(unmergedNote)
	}
	return err
}

// TakeUnmerged returns the holders that Open has found, or nil.
func (s *Store) TakeUnmerged() (unmerged *State) {
	unmerged, s.unmerged = s.unmerged, nil
	return unmerged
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
