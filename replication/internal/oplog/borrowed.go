package oplog

import (
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Three things are older than [Facts], and borrow an encoding that is harmless to a release that does
// not know them. Other releases read these bytes, so they stay. Add nothing to this list.
//
//	a final lease   a full length of one nanosecond above a whole number of milliseconds
//	Clock           Kept for the token 0, with the epoch as the lease and the outage as its remainder
//	Shortened       Dequeued without a client ID; the tag is the token, and the address starts with
//	                the client ID and a space

func encodeLease(lease time.Duration, final bool) time.Duration {
	if !final {
		return lease
	}
	return max(time.Millisecond, lease.Truncate(time.Millisecond)) + 1
}

func decodeLease(encoded time.Duration) (lease time.Duration, final bool) {
	// The first test spares ordinary leases the division.
	if encoded&1 == 1 && encoded > time.Millisecond && encoded%time.Millisecond == 1 {
		return encoded - 1, true
	}
	return encoded, false
}

func (e *Entry) encodeClock() Entry {
	return Entry{Kind: Kept, Key: e.Key, Lease: time.Duration(e.Epoch), Remaining: e.Outage, Facts: e.Facts}
}

// decodeKept completes an entry that was read as Kept.
func (e *Entry) decodeKept() {
	if e.Token == 0 {
		*e = Entry{Kind: Clock, Key: e.Key, Epoch: int64(e.Lease), Outage: e.Remaining}
		return
	}
	e.Lease, e.Final = decodeLease(e.Lease)
}

func (e *Entry) encodeShortened() Entry {
	by := &lockcore.Owner{Identity: e.Owner.Identity, Addr: e.Owner.Client + " " + e.Owner.Addr}
	return Entry{Kind: Dequeued, Key: e.Key, Tag: e.Token, Owner: by, Facts: e.Facts}
}

// decodeDequeued completes an entry that was read as Dequeued.
func (e *Entry) decodeDequeued() {
	if e.Owner.Client != "" || e.Tag > maxToken {
		return
	}

	if client, addr, ok := strings.Cut(e.Owner.Addr, " "); ok {
		by := &lockcore.Owner{Client: client, Identity: e.Owner.Identity, Addr: addr}
		*e = Entry{Kind: Shortened, Key: e.Key, Token: e.Tag, Owner: by}
	}
}

// LastEpoch returns the epoch of the last Clock among encoded entries, or 0.
func LastEpoch(entries []byte) (epoch int64) {
	var e Entry
	for n := SkipEntry(entries); n > 2; n = SkipEntry(entries) {
		if EntryKind(entries[2]&^entryFlags) == Kept {
			if _, err := ReadEntry(entries, &e, nil); err == nil && e.Kind == Clock {
				epoch = e.Epoch
			}
		}
		entries = entries[n:]
	}
	return epoch
}
