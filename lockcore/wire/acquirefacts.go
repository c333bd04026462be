package wire

import (
	"bytes"
	"math"
	"strconv"
)

// The facts that [AbilityPools] adds.
const (
	factTake    = "take"
	factRecheck = "recheck"
)

const wantCounts Malformed = "expected +take=<n> with n from 1, and +queue=<n> with n from 0"

// acquireFacts has the known facts of an acquire.
type acquireFacts struct {
	offer, recheck, bounded bool
	take, maxQueue          uint32
	// invalid reports whether a number is missing or out of range.
	invalid bool
}

func (f *acquireFacts) parse(fact []byte) {
	switch name, value, _ := bytes.Cut(fact, []byte{'='}); string(name) {
	case AbilityOffer:
		f.offer = true
	case factRecheck:
		f.recheck = true
	case factTake:
		f.take = f.count(value, 1)
	case AbilityQueue:
		f.bounded = true
		f.maxQueue = f.count(value, 0)
	}
}

func (f *acquireFacts) count(value []byte, least uint64) uint32 {
	s := scanner{rest: value}
	n, ok := s.number()
	if !ok || n < least || n > math.MaxInt32 {
		f.invalid = true
		return 0
	}
	return uint32(n)
}

// applyTo copies the facts to a request, and reports whether they are valid.
func (f *acquireFacts) applyTo(r *Request) bool {
	r.Offer = f.offer
	r.Recheck = f.recheck
	r.Take = int(f.take)
	r.Bounded = f.bounded
	r.MaxQueue = f.maxQueue
	return !f.invalid
}

func appendAcquireFacts(dst []byte, r *Request) []byte {
	if r.Take > 0 {
		dst = strconv.AppendInt(append(dst, "+"+factTake+"="...), int64(r.Take), 10)
	}
	if r.Bounded {
		dst = strconv.AppendUint(append(dst, "+"+AbilityQueue+"="...), uint64(r.MaxQueue), 10)
	}
	if r.Recheck {
		dst = append(dst, "+"+factRecheck...)
	}
	if r.Offer {
		dst = append(dst, "+"+AbilityOffer...)
	}
	if r.Note != nil {
		dst = appendNote(dst, *r.Note)
	}
	return dst
}
