package store

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/journal"
)

// The first byte of a journal record is its kind. All numbers have eight bytes.
//
//	snapshot:  head, bounds, one record for each shard
//	log:       batches and bounds
//
// Every version must stay readable. A change needs a new version of package journal's format.
const (
	// A head has a stamp, and the number of entries before the log.
	kindHead = 'H'
	// A record of bounds has the stored generation bound and the next one. Since version 2 it also
	// has the boot of the machine if the records after it are not synced, or else 0. Only earlier
	// releases and the importer read these numbers. Facts of package oplog follow them.
	kindBounds = 'B'
	// A shard has its index, its instant, the number of entries that it reflects, and then the
	// records of package oplog.
	kindShard = 'S'
	// A batch has a stamp, and then entries of package oplog.
	kindBatch = 'E'
)

var errBadRecord = errors.New("a record is invalid")

// numbers reads n numbers after the kind of a record, and returns the bytes after them.
func numbers(record []byte, kind byte, n int) (values []uint64, rest []byte, err error) {
	if len(record) < 1+8*n || record[0] != kind {
		return nil, nil, errBadRecord
	}
	for rest = record[1:]; len(values) < n; rest = rest[8:] {
		values = append(values, binary.LittleEndian.Uint64(rest))
	}
	return values, rest, nil
}

func appendNumbers(buf []byte, values ...uint64) []byte {
	for _, v := range values {
		buf = binary.LittleEndian.AppendUint64(buf, v)
	}
	return buf
}

// stamp says when a record was written. The tables' clock orders the records of one process, and
// the wall clock measures the time until the next one.
type stamp struct {
	at       lockcore.Instant
	wall     time.Time
	position oplog.Position
}

const stampNumbers = 4

func (s stamp) appendTo(buf []byte) []byte {
	return appendNumbers(buf, uint64(s.at), uint64(s.wall.UnixNano()), s.position.Generation, s.position.Index)
}

// put overwrites the start of buf.
func (s stamp) put(buf []byte) { s.appendTo(buf[:0]) }

func stampOf(v []uint64) stamp {
	return stamp{lockcore.Instant(v[0]), time.Unix(0, int64(v[1])), oplog.Position{Generation: v[2], Index: v[3]}}
}

// batchStampAt is the offset of the stamp in a batch, which includes the record's header.
var batchStampAt = len(journal.NewRecord(nil)) + 1

// newBatch reuses buf for a batch whose stamp is filled in later.
func newBatch(buf []byte) []byte {
	return append(append(journal.NewRecord(buf), kindBatch), make([]byte, 8*stampNumbers)...)
}

type head struct {
	stamp
	entries uint64
}

func (h head) appendTo(buf []byte) []byte {
	return appendNumbers(h.stamp.appendTo(append(buf, kindHead)), h.entries)
}

// bounds are the generation bound in the storage and the one that will follow it. The node records
// next before it stores it, so a greater bound in the storage shows that the journal is outdated.
type bounds struct{ stored, next uint64 }

func (b bounds) appendTo(buf []byte) []byte {
	return appendNumbers(append(buf, kindBounds), b.stored, b.next)
}

// originFact goes with a record of bounds. It has the boot, and the time of its clock at which the tables'
// time was zero.
const originFact = "boot-clock"

func appendOrigin(record []byte, origin bootTime) []byte {
	return oplog.AppendFact(record, originFact, appendNumbers(nil, origin.boot, uint64(origin.uptime)))
}

// originOf returns the zero value if a record of bounds lacks the fact.
func originOf(record []byte) bootTime {
	_, facts, _ := numbers(record, kindBounds, 3)
	value, _ := oplog.Facts(facts).Get(originFact)
	if len(value) != 16 {
		return bootTime{}
	}
	return bootTime{binary.LittleEndian.Uint64(value), time.Duration(binary.LittleEndian.Uint64(value[8:]))}
}

// ShardImage describes the snapshot of one shard in a journal.
type ShardImage struct {
	Shard int
	// At is the table's time.
	At lockcore.Instant
	// Entries is the number of entries that the snapshot reflects. A reader skips the shard's
	// entries up to it.
	Entries uint64
}

func appendShard(buf []byte, image ShardImage, t *lockcore.Table, content content) []byte {
	buf = appendNumbers(append(buf, kindShard), uint64(image.Shard), uint64(image.At), image.Entries)
	t.Snapshot(image.At, func(h *lockcore.Held) { buf = oplog.AppendHeld(buf, h) }, func(w *lockcore.Waiting) {
		if content == withWaiters && w.Survives() {
			buf = oplog.AppendWaiting(buf, w)
		}
	})
	return buf
}

// Marks has the number of entries that each shard reflects.
type Marks [shards.Count]uint64

// LoadShard fills an empty shard with the record that [AddShards] wrote for it, and returns the number
// of entries that it reflects. Its times still refer to the writer's clock.
func LoadShard(shard *shards.Shard, record []byte, owners *oplog.Owners) (mark uint64, err error) {
	v, locks, err := numbers(record, kindShard, 3)
	if err != nil || v[0] != uint64(shard.Index()) {
		return 0, errBadRecord
	}
	at := lockcore.Instant(v[1])
	shard.Replay(func(t *lockcore.Table) {
		shard.LoadedAt = at
		err = oplog.ReadRecords(locks, owners,
			func(h *lockcore.Held) error { return t.RestoreHeld(at, h) },
			func(w *lockcore.Waiting) error { return t.FollowQueue(at, w) })
	})
	return v[2], err
}

// Replayer applies encoded entries to shards that [LoadShard] has filled.
type Replayer struct {
	Shards *shards.Set
	// Marks grow as entries are applied, each under the mutex of its shard.
	Marks Marks
	// Entries counts the entries so far, including those that were skipped.
	Entries uint64
	Owners  oplog.Owners
}

// Apply applies entries at the given instant, except those that their shard reflects already.
func (r *Replayer) Apply(at lockcore.Instant, entries []byte) (err error) {
	var e oplog.Entry
	var shard int
	apply := func(t *lockcore.Table) { err, r.Marks[shard] = e.Apply(at, t), r.Entries }
	for len(entries) > 0 && err == nil {
		if entries, err = oplog.ReadEntry(entries, &e, &r.Owners); err != nil {
			return err
		}
		r.Entries++
		if shard = r.Shards.Of(e.Key).Index(); r.Entries > r.Marks[shard] {
			r.Shards.At(shard).Replay(apply)
		}
	}
	return err
}
