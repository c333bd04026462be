package wire

import (
	"bytes"
	"math"
	"strconv"
	"time"
)

// Bounds of [Request.Limit].
const (
	// MaxLimit is the greatest number of holders that an acquire can name.
	MaxLimit = 1_000_000
	// Unlimited tolerates any number of holders. On the wire it is "*".
	Unlimited = math.MaxUint32
)

// parseLeaseAndLimit parses a field such as 30/5.
func parseLeaseAndLimit(field []byte, r *Request) error {
	lease, limit, _ := bytes.Cut(field, []byte("/"))
	if r.Lease = parseTime(lease); r.Lease < time.Millisecond {
		return CodeBadLease
	}
	return parseLimit(limit, r)
}

func parseLimit(limit []byte, r *Request) error {
	s := scanner{rest: limit}
	switch n, ok := s.number(); {
	case string(limit) == "*":
		r.Limit = Unlimited
	case !ok || n == 0 || n > MaxLimit:
		return CodeBadLimit
	case n != 1:
		r.Limit = uint32(n)
	}
	return nil
}

// appendLimit appends nothing for an exclusive acquire, so that every server understands it.
func appendLimit(dst []byte, limit uint32) []byte {
	switch limit {
	case 0, 1:
		return dst
	case Unlimited:
		return append(dst, "/*"...)
	}
	return strconv.AppendUint(append(dst, '/'), uint64(limit), 10)
}
