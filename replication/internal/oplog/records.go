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

// RecordOverhead is the most bytes that a record has besides its key and its owner's strings: the kind,
// three lengths, the separator in the origin, the tag, the token, three durations and the limit.
const RecordOverhead = 1 + (2 + 1 + 2) + 1 + 10 + 9 + 3*9 + 5

// AppendHeld appends the record of a held lock.
func AppendHeld(buf []byte, h *lockcore.Held) []byte {
	start := len(buf)
	buf = appendOwner(appendBytes(append(buf, recordHeld), h.Key), h.Owner)
	buf = appendUint(appendUint(buf, h.Tag), h.Token)
	buf = appendDuration(buf, encodeLease(h.Lease, h.Final))
	buf = appendDuration(appendDuration(buf, h.Left), h.Age)
	return appendNote(appendLimit(buf, start, h.Limit), h.Owner)
}

// AppendWaiting appends the record of a waiter.
func AppendWaiting(buf []byte, w *lockcore.Waiting) []byte {
	start := len(buf)
	buf = appendOwner(appendBytes(append(buf, recordWaiting), w.Key), w.Owner)
	buf = appendUint(buf, w.Tag)
	buf = appendDuration(appendDuration(appendDuration(buf, w.Lease), w.Left), w.Age)
	return appendNote(appendLimit(buf, start, w.Limit), w.Owner)
}

// ReadRecords decodes buf and calls held or waiting for each record, in order. It stops at the first
// error. The callbacks must not keep their argument, which is reused. Keys alias buf.
// It skips unknown facts after a record.
func ReadRecords(buf []byte, owners *Owners, held func(*lockcore.Held) error, waiting func(*lockcore.Waiting) error) error {
	var h lockcore.Held
	var w lockcore.Waiting
	r := decoder{rest: buf, owners: owners}
	for len(r.rest) > 0 && r.err == nil {
		kind, key, owner, tag := r.byte(), r.bytes(maxKey), r.owner(), r.uint(math.MaxUint64)
		if len(key) == 0 {
			r.fail("record has no key")
		}
		switch kind &^ flagShared {
		case recordHeld:
			h = lockcore.Held{
				Key: key, Owner: owner, Tag: tag, Token: r.uint(maxToken),
				Lease: r.duration(), Left: r.duration(), Age: r.duration(), Limit: r.limit(kind),
			}
			h.Lease, h.Final = decodeLease(h.Lease)
			h.Owner = r.noted(owner)
			if r.err == nil {
				r.err = held(&h)
			}
		case recordWaiting:
			w = lockcore.Waiting{
				Key: key, Owner: owner, Tag: tag, Lease: r.duration(), Left: r.duration(), Age: r.duration(), Limit: r.limit(kind),
			}
			w.Owner = r.noted(owner)
			if r.err == nil {
				r.err = waiting(&w)
			}
		default:
			r.fail("unknown record kind")
		}
	}
	return r.err
}
