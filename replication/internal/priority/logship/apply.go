package logship

import (
	"errors"
	"fmt"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// transfer is the receiver's state since the last Begin frame.
type transfer struct {
	begin oplog.BeginFrame
	// index is the last entry received.
	index uint64
	// shardIndex is the index at which each loaded shard's snapshot was taken.
	shardLoaded  [shards.Count]bool
	shardIndex   [shards.Count]uint64
	loadedShards int
	// consistentAt is the index from which all shards show the same instant.
	consistentAt uint64
	// records collects the chunks of the shard being loaded.
	records []byte

	lastAck   oplog.AckFrame
	lastAckAt lockcore.Instant
	lag       lag
	// pace follows the acknowledgements, as the sender's does.
	pace pace
}

func (t *transfer) reached() oplog.Position {
	return oplog.Position{Generation: t.begin.Generation, Index: t.index, LogID: t.begin.LogID}
}

func (t *transfer) markLoaded(shard int, index uint64) {
	if !t.shardLoaded[shard] {
		t.loadedShards++
	}
	t.shardLoaded[shard], t.shardIndex[shard] = true, index
	t.consistentAt = max(t.consistentAt, index)
}

var errGap = errors.New("entries are missing")

// apply decodes and applies a frame. It reports whether the frame continued the transfer.
func (r *Receiver) apply(kind oplog.Kind, body []byte) (applied bool, err error) {
	switch kind {
	case oplog.Begin:
		f, err := oplog.ReadBegin(body)
		if err != nil || f.ID != r.joinID {
			return false, err
		}
		r.applyBegin(f)
		return true, nil
	case oplog.Entries:
		f, err := oplog.ReadEntries(body)
		if err != nil || !r.expects(f.Generation) {
			return false, err
		}
		return true, r.applyEntries(f)
	case oplog.Snapshot:
		f, err := oplog.ReadSnapshot(body, shards.Count)
		if err != nil || !r.expects(f.Generation) {
			return false, err
		}
		return true, r.applySnapshot(f)
	default:
		f, err := oplog.ReadEnd(body)
		if err == nil && r.state == loading && r.fetch {
			r.applyEnd(f)
		}
		return false, err
	}
}

func (r *Receiver) expects(generation uint64) bool {
	return r.state >= loading && generation == r.begin.Generation
}

func (r *Receiver) applyBegin(f oplog.BeginFrame) {
	r.state = loading
	r.transfer = transfer{begin: f, index: f.Index, consistentAt: f.Index, lastAckAt: r.lastAckAt, pace: newPace(r.env.Now(), f.Index)}
	r.lag.reset(r.env.Now(), f.Index)
	if !f.Resume || f.LogID != r.position.LogID {
		r.log.Reset(f.Generation, f.Index)
		r.Overtaken = copies.Overtaken{}
	}
	if !f.Resume {
		r.position.SyncingGeneration = f.Generation
		r.position.SyncedShards = min(r.position.SyncedShards, 1) // The shards of an interrupted copy stay overwritten.
		return
	}
	for shard := range shards.Count {
		r.markLoaded(shard, f.Index)
	}
}

func (r *Receiver) applyEntries(f oplog.EntriesFrame) error {
	if f.First != r.index+1 {
		return fmt.Errorf("%w: entry %d came after %d", errGap, f.First, r.index)
	}
	now := r.env.Now()
	for raw := f.Raw; len(raw) > 0; {
		var e oplog.Entry
		rest, err := oplog.ReadEntry(raw, &e, &r.owners)
		if err != nil {
			return err
		}
		r.index++
		if e.Kind == oplog.Granted {
			r.Overtaken.Note(e.Token)
		}
		r.log.AppendRaw(raw[:len(raw)-len(rest)])
		if err := r.applyEntry(now, &e); err != nil {
			return err
		}
		raw = rest
	}
	return nil
}

func (r *Receiver) applyEntry(now lockcore.Instant, e *oplog.Entry) (err error) {
	s := r.shards.Of(e.Key)
	if !r.shardLoaded[s.Index()] || r.index <= r.shardIndex[s.Index()] {
		return nil // The shard's snapshot includes the entry.
	}
	r.shards.Tokens.Observe(e.Token)
	s.With(now, func(t *lockcore.Table, at lockcore.Instant) { err = e.Apply(at, t) })
	return err
}

// applySnapshot collects the chunks of a shard, and replaces the shard after the last one.
func (r *Receiver) applySnapshot(f oplog.SnapshotFrame) (err error) {
	if f.First {
		r.records = r.records[:0]
	}
	r.records = append(r.records, f.Records...)
	if !f.Last {
		return nil
	}
	r.shards.At(f.Shard).With(r.env.Now(), func(t *lockcore.Table, at lockcore.Instant) {
		t.Clear()
		err = oplog.ReadRecords(r.records, &r.owners, func(h *lockcore.Held) error {
			r.shards.Tokens.Observe(h.Token)
			return t.RestoreHeld(at, h)
		}, func(w *lockcore.Waiting) error { return t.FollowQueue(at, w) })
	})
	if err != nil {
		return err
	}
	r.replaced[f.Shard] = true
	r.markLoaded(f.Shard, f.Index)
	if r.position.SyncedShards = r.loadedShards; r.loadedShards == shards.Count {
		r.records = nil
	}
	return nil
}

func (r *Receiver) applyEnd(f oplog.EndFrame) {
	complete := r.loadedShards == shards.Count
	if complete {
		r.position = f.Position
	}
	r.endFetch(complete)
}
