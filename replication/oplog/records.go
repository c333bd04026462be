package oplog

import (
	"math"

	"github.com/caddylock/caddylock/lockcore"
)

// The kinds of records.
const (
	recordHeld    = 1
	recordWaiting = 2
)

// AppendHeld appends a held lock.
func AppendHeld(buf []byte, h *lockcore.Held) []byte {
	buf = appendOwner(appendBytes(append(buf, recordHeld), h.Key), h.Owner)
	buf = appendUint(appendUint(buf, h.Tag), h.Token)
	return appendDuration(appendDuration(appendDuration(buf, h.Lease), h.Left), h.Age)
}

// AppendWaiting appends a waiting acquire.
func AppendWaiting(buf []byte, w *lockcore.Waiting) []byte {
	buf = appendOwner(appendBytes(append(buf, recordWaiting), w.Key), w.Owner)
	buf = appendUint(buf, w.Tag)
	return appendDuration(appendDuration(appendDuration(buf, w.Lease), w.Left), w.Age)
}

// ReadRecords decodes records and hands them out in order. Keys are part of buf.
func ReadRecords(buf []byte, owners *Owners, held func(*lockcore.Held) error, waiting func(*lockcore.Waiting) error) error {
	r := reader{rest: buf, owners: owners}
	for len(r.rest) > 0 {
		if err := r.record(held, waiting); err != nil {
			return err
		}
	}
	return r.err
}

func (r *reader) record(held func(*lockcore.Held) error, waiting func(*lockcore.Waiting) error) error {
	kind, key, owner, tag := r.byte(), r.bytes(maxKey), r.owner(), r.uint(math.MaxUint64)
	if len(key) == 0 {
		r.fail("a record without a key")
	}
	switch kind {
	case recordHeld:
		h := &lockcore.Held{
			Key: key, Owner: owner, Tag: tag, Token: r.uint(maxToken),
			Lease: r.duration(), Left: r.duration(), Age: r.duration(),
		}
		if r.err == nil {
			return held(h)
		}
	case recordWaiting:
		w := &lockcore.Waiting{
			Key: key, Owner: owner, Tag: tag, Lease: r.duration(), Left: r.duration(), Age: r.duration(),
		}
		if r.err == nil {
			return waiting(w)
		}
	default:
		r.fail("a record of no kind")
	}
	return r.err
}
