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
type lastRecorded struct{ next, unsyncedBoot uint64 }

// lastBounds returns the zero value if the journal has no valid record of bounds.
func lastBounds(c journal.Contents) (last lastRecorded) {
	for _, record := range slices.Concat(c.Snapshot, c.Log) {
		if v, rest, err := numbers(record, kindBounds, 2); err == nil && v[1] <= oplog.MaxGeneration {
			if last = (lastRecorded{next: v[1]}); len(rest) >= 8 {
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
	state, err := StateOf(set, r.last.at, r.last.wall, r.last.position)
	if err != nil {
		return nil, err
	}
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

// StateOf returns the content of shards that do not decide, as if a journal had ended at the given
// readings of the tables' clock and the wall clock. It empties the shards, to save memory.
func StateOf(set *shards.Set, at lockcore.Instant, wall time.Time, position oplog.Position) (*State, error) {
	e := NewEncoder(position.Generation, wall)
	for i := range shards.Count {
		set.At(i).Replay(func(t *lockcore.Table) {
			t.Snapshot(at, e.AddHeld, e.AddWaiting)
			set.LastGrants.Collect(t, at, wall)
			t.Clear()
		})
	}
	state, err := Decode(e.Finish())
	if err == nil {
		state.FromJournal, state.Index = true, position.Index
	}
	return state, err
}
