package oplog

import (
	"math"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// EntryKind is the kind of decision that an entry records.
type EntryKind byte

// The kinds of entries.
const (
	// Granted makes an acquire a holder of the key and removes it from the queue. It replaces a holder
	// that has the same token.
	Granted EntryKind = iota + 1
	// Kept renews a lease.
	Kept
	// Released ends a lease, whether by release or by expiry.
	Released
	// Queued adds a waiter, or updates its lease and wait.
	Queued
	// Dequeued removes a waiter.
	Dequeued
	// Shortened says that Owner, a client of another identity, has cut the lease of Token short.
	Shortened
	// Clock relates the time of a quorum's tables to real time. Its key only selects the table.
	Clock
)

// Entry is one decision. The comments list the kinds that use a field.
type Entry struct {
	Kind  EntryKind
	Final bool           // the holder is done: Granted, Kept
	Limit lockcore.Limit // Granted, Queued
	Key   []byte
	Token uint64 // Granted, Kept, Released, Shortened
	Owner *lockcore.Owner
	Tag   uint64        // with Owner: Granted, Queued, Dequeued
	Lease time.Duration // the full length: Granted, Kept, Queued
	// Remaining is the time left of the lease (Granted, Kept) or of the wait (Queued).
	Remaining time.Duration
	// Epoch is the wall time at which the table's time would have been zero, in Unix nanoseconds. It must
	// be positive. Outage is for [lockcore.Table.AddOutage]. Both belong to Clock.
	Epoch  int64
	Outage time.Duration
	// Facts may go with any kind. Together with the note of Owner, they must not exceed [MaxEntryFacts].
	Facts Facts
}

// maxToken is the last token of MaxGeneration.
const maxToken = (MaxGeneration+1)<<(lockcore.PlaceBits+lockcore.CounterBits) - 1

// flagFullLease in the kind byte means that Remaining equals Lease and is omitted. That is true of
// most grants.
const flagFullLease = 0x80

// flagFacts in the kind byte means that facts follow the other fields. It lets a sender find such
// entries without decoding the others.
const flagFacts = 0x20

const entryFlags = flagFullLease | flagShared | flagFacts

// AppendEntry appends e, prefixed by its length in two bytes.
func AppendEntry(buf []byte, e *Entry) []byte {
	switch e.Kind {
	case Shortened:
		e = new(e.encodeShortened())
	case Clock:
		e = new(e.encodeClock())
	}

	start := len(buf)
	buf = beginEntry(buf, byte(e.Kind), e.Key)
	switch e.Kind {
	case Granted:
		buf = appendUint(appendOwner(appendToken(buf, e.Token), e.Owner), e.Tag)
		buf = appendLimit(e.appendTimes(buf, start), start+2, e.Limit)
	case Kept:
		buf = e.appendTimes(appendToken(buf, e.Token), start)
	case Released:
		buf = appendToken(buf, e.Token)
	case Queued:
		buf = appendUint(appendOwner(buf, e.Owner), e.Tag)
		buf = appendLimit(e.appendTimes(buf, start), start+2, e.Limit)
	case Dequeued:
		buf = appendUint(appendOwner(buf, e.Owner), e.Tag)
	}

	if e.Kind.carriesNote() && e.Owner.Note != "" {
		buf[start+2] |= flagFacts
		buf = appendNote(buf, e.Owner)
	}
	if len(e.Facts) > 0 {
		buf[start+2] |= flagFacts
		buf = append(buf, e.Facts...)
	}
	return endEntry(buf, start)
}

func beginEntry(buf []byte, kind byte, key []byte) []byte {
	return appendBytes(append(buf, 0, 0, kind), key)
}

// endEntry fills in the length of the entry that begins at start.
func endEntry(buf []byte, start int) []byte {
	length := len(buf) - start - 2
	buf[start], buf[start+1] = byte(length>>8), byte(length)
	return buf
}

// appendTimes appends the times of an entry that begins at start.
func (e *Entry) appendTimes(buf []byte, start int) []byte {
	lease := encodeLease(e.Lease, e.Final)
	buf = appendDuration(buf, lease)
	if e.Remaining == lease {
		buf[start+2] |= flagFullLease
		return buf
	}
	return appendDuration(buf, e.Remaining)
}

// SkipEntry returns the length of the first entry in buf, or 0 if it is truncated.
func SkipEntry(buf []byte) int {
	if len(buf) < 2 {
		return 0
	}
	length := 2 + (int(buf[0])<<8 | int(buf[1]))
	if length > len(buf) {
		return 0
	}
	return length
}

// ReadEntry decodes the first entry into e and returns the rest of buf. e.Key and e.Facts alias buf.
func ReadEntry(buf []byte, e *Entry, owners *Owners) (rest []byte, err error) {
	length := SkipEntry(buf)
	if length == 0 {
		return nil, ErrMalformed
	}
	r := decoder{rest: buf[2:length], owners: owners}
	kind := r.byte()
	*e = Entry{}
	e.Kind = EntryKind(kind &^ entryFlags)
	e.Key = r.bytes(maxKey)
	if len(e.Key) == 0 {
		r.fail("entry has no key")
	}
	switch e.Kind {
	case Granted:
		e.Token = r.token()
		e.Owner, e.Tag = r.owner(), r.uint(math.MaxUint64)
		e.Lease, e.Remaining = r.times(kind)
		e.Lease, e.Final = decodeLease(e.Lease)
		e.Limit = r.limit(kind)
	case Kept:
		e.Token = r.token()
		e.Lease, e.Remaining = r.times(kind)
		e.decodeKept()
	case Released:
		e.Token = r.token()
	case Queued:
		e.Owner, e.Tag = r.owner(), r.uint(math.MaxUint64)
		e.Lease, e.Remaining = r.times(kind)
		e.Limit = r.limit(kind)
	case Dequeued:
		e.Owner, e.Tag = r.owner(), r.uint(math.MaxUint64)
		e.decodeDequeued()
	default:
		r.fail("unknown entry kind")
	}

	if kind&flagFacts != 0 && r.atFact() {
		e.Facts = r.facts()
		if e.Kind.carriesNote() {
			e.Owner, e.Facts = e.Facts.cutNote(e.Owner)
		}
	}
	if kind&flagShared != 0 && !e.Limit.Shared() {
		r.fail("entry of this kind cannot have a limit")
	}
	if r.err == nil && len(r.rest) > 0 {
		r.fail("trailing bytes after entry")
	}
	return buf[length:], r.err
}

func (r *decoder) times(kind byte) (lease, remaining time.Duration) {
	lease = r.duration()
	if kind&flagFullLease != 0 {
		return lease, lease
	}
	return lease, r.duration()
}

// entryOf converts an effect into an entry. It reports whether standbys need the entry.
func entryOf(e *lockcore.Effect, into *Entry) (ok bool) {
	// Assign every field separately. Building a struct and copying it takes as long as encoding it.
	into.Key, into.Token = e.Key, e.Token
	into.Owner, into.Tag = e.Owner, e.Acquire
	into.Lease, into.Remaining = e.Term, e.Lease
	into.Limit, into.Final = e.Limit, e.Final

	switch e.Kind {
	case lockcore.Granted, lockcore.Raised:
		into.Kind = Granted
		return !e.Echo
	case lockcore.Regranted, lockcore.Kept:
		into.Kind = Kept
		return true
	case lockcore.Released, lockcore.Expired, lockcore.Evicted:
		into.Kind = Released
		return true
	case lockcore.Queued:
		into.Kind = Queued
		into.Lease, into.Remaining = e.Lease, e.Wait
		return resendable(e)
	case lockcore.TimedOut:
		into.Kind = Dequeued
		return resendable(e) && e.Waited && !e.Echo
	case lockcore.Withdrawn, lockcore.Abandoned:
		into.Kind = Dequeued
		return resendable(e)
	case lockcore.Shortened:
		into.Kind, into.Owner = Shortened, e.By()
		return true
	default:
		return false
	}
}

// Encoded is a sequence of encoded entries.
type Encoded struct {
	Bytes []byte
	Count int
}

// AppendEffects appends an entry for each effect that changes a copy, and returns their count.
//
// Nearly all are releases and new exclusive grants. Those skip the conversion to an Entry, which adds a
// third to their instructions.
func AppendEffects(buf []byte, effects []lockcore.Effect) (out []byte, count int) {
	for i := range effects {
		switch e, start := &effects[i], len(buf); {
		case e.Kind == lockcore.Released:
			buf = endEntry(appendToken(beginEntry(buf, byte(Released), e.Key), e.Token), start)
		case e.Kind == lockcore.Granted && !e.Echo && !e.Final && e.Lease == e.Term && !e.Limit.Shared() && e.Owner.Note == "":
			buf = appendToken(beginEntry(buf, byte(Granted)|flagFullLease, e.Key), e.Token)
			buf = endEntry(appendDuration(appendUint(appendOwner(buf, e.Owner), e.Acquire), e.Term), start)
		default:
			var entry Entry
			if !entryOf(e, &entry) {
				continue
			}
			buf = AppendEntry(buf, &entry)
		}
		count++
	}
	return buf, count
}

// resendable reports whether the client can resend the acquire to another node. Only such waiters
// are replicated.
func resendable(e *lockcore.Effect) bool { return e.Owner.Client != "" && e.Acquire != 0 }

// Apply applies the entry to a standby's table.
func (e *Entry) Apply(now lockcore.Instant, t *lockcore.Table) error {
	switch e.Kind {
	case Granted:
		return t.FollowGrant(now, &lockcore.Held{
			Key: e.Key, Token: e.Token, Owner: e.Owner, Tag: e.Tag,
			Lease: e.Lease, Left: e.Remaining, Limit: e.Limit, Final: e.Final,
		})
	case Kept:
		if e.Final {
			return t.FollowFinalKeep(now, e.Key, e.Token, e.Lease, e.Remaining)
		}
		return t.FollowKeep(now, e.Key, e.Token, e.Lease, e.Remaining)
	case Released:
		t.FollowRelease(e.Key, e.Token)
	case Queued:
		return t.FollowQueue(now, &lockcore.Waiting{
			Key: e.Key, Owner: e.Owner, Tag: e.Tag, Lease: e.Lease, Left: e.Remaining, Limit: e.Limit,
		})
	case Dequeued:
		t.FollowLeave(e.Key, e.Owner, e.Tag)
	case Shortened:
		t.FollowShortened(e.Key, e.Token, e.Owner)
	case Clock:
		t.AddOutage(e.Outage)
	}
	return nil
}
