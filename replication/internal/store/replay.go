package store

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/journal"
)

// replayed is the content of a journal.
type replayed struct {
	state  *State
	bounds bounds
}

// lastRecorded is a journal's last record of bounds.
type lastRecorded struct {
	next, unsyncedBoot uint64
	// hasBoot reports whether the record has the field for the boot, even if that is 0. Release 0.2 lacks it.
	hasBoot bool
}

// lastBounds returns the zero value if the journal has no valid record of bounds.
func lastBounds(c journal.Contents) (last lastRecorded) {
	for _, record := range slices.Concat(c.Snapshot, c.Log) {
		if v, rest, err := numbers(record, kindBounds, 2); err == nil && v[1] <= oplog.MaxGeneration {
			last = lastRecorded{next: v[1], hasBoot: len(rest) >= 8}
			if last.hasBoot {
				last.unsyncedBoot = binary.LittleEndian.Uint64(rest)
			}
		}
	}
	return last
}

// replay empties c once the shards have its records.
func replay(set *shards.Set, c *journal.Contents) (*replayed, error) {
	v, _, err := numbers(c.Snapshot[0], kindHead, stampNumbers+1)
	if err != nil || len(c.Snapshot) != 2+shards.Count {
		return nil, errBadRecord
	}
	r := replayer{Replayer: Replayer{Shards: set, Entries: v[stampNumbers]}, last: stampOf(v)}
	set.Clear()
	for i, record := range c.Snapshot[2:] {
		if r.Marks[i], err = LoadShard(set.At(i), record, &r.Owners); err != nil {
			return nil, err
		}
	}
	records := append([][]byte{slices.Clone(c.Snapshot[1])}, c.Log...)
	c.Snapshot, c.Log = nil, nil
	for _, record := range records {
		if err := r.apply(record); err != nil {
			return nil, err
		}
	}
	if max(r.bounds.next, r.last.position.Generation) > oplog.MaxGeneration {
		return nil, errBadRecord
	}
	state := drain(set, r.last)
	state.writtenAt = bootTime{r.origin.boot, r.origin.uptime + time.Duration(r.last.at)}
	return &replayed{state, r.bounds}, nil
}

type replayer struct {
	Replayer
	last   stamp
	origin bootTime
	bounds bounds
}

func (r *replayer) apply(record []byte) error {
	if v, _, err := numbers(record, kindBounds, 2); err == nil {
		r.bounds = bounds{v[0], v[1]}
		r.origin = originOf(record)
		return nil
	}
	v, entries, err := numbers(record, kindBatch, stampNumbers)
	if err != nil {
		return err
	}
	r.last = stampOf(v)
	return r.Apply(r.last.at, entries)
}

// drain returns the content of shards that do not decide, as of a journal's last stamp. It empties the
// shards, to save memory.
func drain(set *shards.Set, last stamp) *State {
	state := &State{
		Generation: last.position.Generation, Index: last.position.Index, FromJournal: true,
		Written: time.UnixMilli(writtenMillis(last.wall)),
		Held:    make([]lockcore.Held, 0, set.Items()),
	}

	for i := range shards.Count {
		set.At(i).Replay(func(t *lockcore.Table) {
			state.addTable(t, last.at)
			set.LastGrants.Collect(t, last.at, last.wall)
			t.Clear()
			set.At(i).LoadedAt = 0
		})
	}
	return state
}

// addTable adds the holders of a table, and the waiters whose clients can resend their acquires.
func (s *State) addTable(t *lockcore.Table, at lockcore.Instant) {
	keys := make([]byte, 0, t.TextBytes())
	clone := func(key []byte) []byte {
		keys = append(keys, key...)
		return slices.Clip(keys[len(keys)-len(key):])
	}

	t.Snapshot(at, func(h *lockcore.Held) {
		held := *h
		held.Key = clone(h.Key)
		s.Held = append(s.Held, held)
	}, func(w *lockcore.Waiting) {
		if w.Survives() {
			waiting := *w
			waiting.Key = clone(w.Key)
			s.Waiting = append(s.Waiting, waiting)
		}
	})
}
