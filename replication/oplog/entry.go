package oplog

import (
	"math"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// EntryKind says what was decided.
type EntryKind byte

// The kinds of entries.
const (
	// Granted: an acquire holds the key. It waits no more, if it did, and nobody
	// else holds the key.
	Granted EntryKind = iota + 1
	// Kept: the lease ends at a new time.
	Kept
	// Released: the token holds the key no more.
	Released
	// Queued: an acquire waits, or waits on under new terms.
	Queued
	// Left: an acquire waits no more.
	Dequeued
)

// Entry is one thing that was decided. Which fields count depends on the kind.
type Entry struct {
	Kind  EntryKind
	Key   []byte
	Token uint64 // Granted, Kept, Released
	Owner *lockcore.Owner
	Tag   uint64        // with Owner: Granted, Queued, Left
	Lease time.Duration // the full length: Granted, Kept, Queued
	// Rest is what is left of the lease (Granted, Kept) or of the wait (Queued).
	Remaining time.Duration
}

// maxToken is the greatest token of a generation that is believed.
const maxToken = (MaxGeneration+1)<<(lockcore.PlaceBits+lockcore.CounterBits) - 1

// wholeRest is added to the kind of an entry whose Rest is its Lease, as that of most
// grants is, and is not written.
const wholeRest = 0x80

// AppendEntry appends an entry with its length before it.
func AppendEntry(buf []byte, e *Entry) []byte {
	start := len(buf)
	buf = append(buf, 0, 0, byte(e.Kind))
	buf = appendBytes(buf, e.Key)
	switch e.Kind {
	case Granted:
		buf = appendUint(appendOwner(appendToken(buf, e.Token), e.Owner), e.Tag)
		buf = e.appendTimes(buf, start)
	case Kept:
		buf = e.appendTimes(appendToken(buf, e.Token), start)
	case Released:
		buf = appendToken(buf, e.Token)
	case Queued:
		buf = appendUint(appendOwner(buf, e.Owner), e.Tag)
		buf = e.appendTimes(buf, start)
	case Dequeued:
		buf = appendUint(appendOwner(buf, e.Owner), e.Tag)
	}
	length := len(buf) - start - 2
	buf[start], buf[start+1] = byte(length>>8), byte(length)
	return buf
}

// appendTimes appends the times of an entry that begins at start.
func (e *Entry) appendTimes(buf []byte, start int) []byte {
	buf = appendDuration(buf, e.Lease)
	if e.Remaining == e.Lease {
		buf[start+2] |= wholeRest
		return buf
	}
	return appendDuration(buf, e.Remaining)
}

// SkipEntry returns the length of the first entry; 0 if it is cut off.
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

// ReadEntry decodes the first entry and returns what is behind it. The key is part
// of buf.
func ReadEntry(buf []byte, e *Entry, owners *Owners) (rest []byte, err error) {
	length := SkipEntry(buf)
	if length == 0 {
		return nil, ErrMalformed
	}
	r := reader{rest: buf[2:length], owners: owners}
	kind := r.byte()
	*e = Entry{Kind: EntryKind(kind &^ wholeRest), Key: r.bytes(maxKey)}
	if len(e.Key) == 0 {
		r.fail("an entry without a key")
	}
	switch e.Kind {
	case Granted:
		e.Token, e.Owner, e.Tag = r.token(), r.owner(), r.uint(math.MaxUint64)
		e.Lease, e.Remaining = r.times(kind)
	case Kept:
		e.Token = r.token()
		e.Lease, e.Remaining = r.times(kind)
	case Released:
		e.Token = r.token()
	case Queued:
		e.Owner, e.Tag = r.owner(), r.uint(math.MaxUint64)
		e.Lease, e.Remaining = r.times(kind)
	case Dequeued:
		e.Owner, e.Tag = r.owner(), r.uint(math.MaxUint64)
	default:
		r.fail("an entry of no kind")
	}
	if r.err == nil && len(r.rest) > 0 {
		r.fail("bytes after an entry")
	}
	return buf[length:], r.err
}

// times reads a lease and its rest.
func (r *reader) times(kind byte) (lease, rest time.Duration) {
	lease = r.duration()
	if kind&wholeRest != 0 {
		return lease, lease
	}
	return lease, r.duration()
}

// EntryOf translates an effect. ok is false if there is nothing that a standby
// would have to know.
func EntryOf(e *lockcore.Effect, into *Entry) (ok bool) {
	// Field by field, and all of them: to put a struct together and copy it takes as
	// long as the encoding.
	into.Key, into.Token, into.Owner, into.Tag = e.Key, e.Token, e.Owner, e.Acquire
	into.Lease, into.Remaining = e.Term, e.Lease
	switch e.Kind {
	case lockcore.Granted:
		into.Kind = Granted
		return !e.Echo
	case lockcore.Regranted, lockcore.Kept:
		into.Kind = Kept
		return true
	case lockcore.Released, lockcore.Expired:
		into.Kind = Released
		return true
	case lockcore.Queued:
		into.Kind, into.Lease, into.Remaining = Queued, e.Lease, e.Wait
		return survives(e)
	case lockcore.TimedOut:
		into.Kind = Dequeued
		return survives(e) && e.Waited && !e.Echo
	case lockcore.Withdrawn, lockcore.Abandoned:
		into.Kind = Dequeued
		return survives(e)
	default:
		return false
	}
}

// survives reports whether the acquire means anything on another node.
func survives(e *lockcore.Effect) bool { return e.Owner.Client != "" && e.Acquire != 0 }

// Apply has a table that follows take the entry over.
func (e *Entry) Apply(now lockcore.Instant, t *lockcore.Table) error {
	switch e.Kind {
	case Granted:
		return t.FollowGrant(now, &lockcore.Held{
			Key: e.Key, Token: e.Token, Owner: e.Owner, Tag: e.Tag, Lease: e.Lease, Left: e.Remaining,
		})
	case Kept:
		return t.FollowKeep(now, e.Key, e.Token, e.Lease, e.Remaining)
	case Released:
		t.FollowRelease(e.Key, e.Token)
	case Queued:
		return t.FollowQueue(now, &lockcore.Waiting{
			Key: e.Key, Owner: e.Owner, Tag: e.Tag, Lease: e.Lease, Left: e.Remaining,
		})
	case Dequeued:
		t.FollowLeave(e.Key, e.Owner, e.Tag)
	}
	return nil
}
