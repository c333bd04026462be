package store

import (
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/shards"
)

// crashed is the journal of a process that did not stop as planned.
type crashed struct {
	state  *State
	bounds bounds
}

// ReadJournal takes up the journal of the previous process, for [Store.Load]. It uses the shards,
// and leaves them empty. It logs any errors.
func (s *Store) ReadJournal(dir journal.Dir, c journal.Contents) {
	if c.Snapshot != nil {
		var err error
		if s.crashed, err = replay(s.shards, c); err != nil {
			c.Damage = journal.DamagedSnapshot(err)
		}
		s.shards.Clear()
	}
	if c.Damage != nil {
		aside, err := c.Damage.SetAside(dir)
		s.env.Log().Error("set aside a damaged file of the journal: its decisions are lost", zap.String("event", "journal-damaged"),
			zap.String("file", dir.Path(c.Damage.Name)), zap.String("set_aside_as", aside), zap.Bool("earlier_locks_kept", s.crashed != nil),
			zap.Error(c.Damage.Cause), zap.NamedError("setting_aside", err))
	}
}

func replay(set *shards.Set, c journal.Contents) (*crashed, error) {
	v, _, err := numbers(c.Snapshot[0], kindHead, stampNumbers+1)
	if err != nil || len(c.Snapshot) < 2 {
		return nil, errBadRecord
	}
	r := replayer{Replayer: Replayer{Shards: set, Entries: v[stampNumbers]}, last: stampOf(v)}
	if r.Marks, err = LoadShards(set, c.Snapshot[2:], &r.Owners); err != nil {
		return nil, err
	}
	for _, record := range append([][]byte{c.Snapshot[1]}, c.Log...) {
		if err := r.apply(record); err != nil {
			return nil, err
		}
	}
	if max(r.bounds.next, r.last.position.Generation) > oplog.MaxGeneration {
		return nil, errBadRecord
	}
	state, err := StateOf(set, r.last.at, r.last.wall, r.last.position)
	return &crashed{state, r.bounds}, err
}

type replayer struct {
	Replayer
	last   stamp
	bounds bounds
}

func (r *replayer) apply(record []byte) error {
	if v, _, err := numbers(record, kindBounds, 2); err == nil {
		r.bounds = bounds{v[0], v[1]}
		return nil
	}
	v, entries, err := numbers(record, kindBatch, stampNumbers)
	if err != nil {
		return err
	}
	r.last = stampOf(v)
	return r.Apply(r.last.at, entries)
}

// StateOf returns the content of shards that do not decide, as if a journal had ended at the given
// readings of the tables' clock and the wall clock. It empties the shards, to save memory.
func StateOf(set *shards.Set, at lockcore.Instant, wall time.Time, position oplog.Position) (*State, error) {
	e := NewEncoder(position.Generation, wall)
	for i := range shards.Count {
		set.At(i).Replay(func(t *lockcore.Table) {
			t.Snapshot(at, e.AddHeld, e.AddWaiting)
			t.Clear()
		})
	}
	state, err := Decode(e.Finish())
	if err == nil {
		state.FromJournal, state.Index = true, position.Index
	}
	return state, err
}

// takeCrashed returns the journal's state if it counts under the stored bound, and the greatest bound
// that it has recorded. The caller holds mu.
func (s *Store) takeCrashed(stored uint64, hasStateFile bool) (state *State, bound uint64) {
	c := s.crashed
	s.crashed = nil
	switch {
	case c == nil:
		return nil, 0
	case hasStateFile: // A planned stop wrote it after the journal.
	case c.bounds.include(stored):
		state = c.state
	default:
		s.env.Log().Warn("ignored an outdated journal", zap.String("event", "journal-outdated"), zap.Int("held", len(c.state.Held)),
			zap.Uint64("its_generation", c.bounds.next), zap.Uint64("last_generation", stored))
	}
	return state, c.bounds.next
}
