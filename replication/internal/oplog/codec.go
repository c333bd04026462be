package oplog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// ErrMalformed is returned for bytes that this version cannot decode.
var ErrMalformed = errors.New("malformed frame")

// Length limits in bytes.
const (
	maxKey      = 1024
	maxClientID = 64
	// maxOrigin fits a client's identity and its longest address, which is a Unix socket path or an
	// IPv6 address with zone and port.
	maxOrigin = 512
)

func appendUint(buf []byte, v uint64) []byte { return binary.AppendUvarint(buf, v) }

func appendBytes(buf, b []byte) []byte { return append(appendUint(buf, uint64(len(b))), b...) }

func appendString(buf []byte, s string) []byte { return append(appendUint(buf, uint64(len(s))), s...) }

func appendDuration(buf []byte, d time.Duration) []byte { return appendUint(buf, uint64(max(0, d))) }

func flag(on bool) byte {
	if on {
		return 1
	}
	return 0
}

// flagShared in the kind byte of an entry or a record means that a limit follows its other fields.
// Releases without shared locks reject the kind.
const flagShared = 0x40

// appendLimit completes the entry or record whose kind is buf[kindAt].
func appendLimit(buf []byte, kindAt int, limit lockcore.Limit) []byte {
	if !limit.Shared() {
		return buf
	}
	buf[kindAt] |= flagShared
	return appendUint(buf, uint64(limit))
}

// appendToken uses a fixed width, because a token fills eight bytes anyway.
func appendToken(buf []byte, token uint64) []byte { return binary.BigEndian.AppendUint64(buf, token) }

func appendOwner(buf []byte, o *lockcore.Owner) []byte {
	return appendOrigin(appendString(buf, o.Client), o)
}

// appendOrigin appends the client's address as a length-prefixed string. For an authenticated
// client the string continues with a NUL and the identity. Releases without identities read both as
// the address and pass them on unchanged.
func appendOrigin(buf []byte, o *lockcore.Owner) []byte {
	if o.Identity == "" {
		return appendString(buf, o.Addr)
	}
	buf = append(appendUint(buf, uint64(len(o.Addr)+1+len(o.Identity))), o.Addr...)
	return append(append(buf, 0), o.Identity...)
}

// cutOrigin splits an origin into address and identity.
func cutOrigin(origin []byte) (addr, identity []byte) {
	addr, identity, _ = bytes.Cut(origin, []byte{0})
	return addr, identity
}

// A decoder consumes a buffer. After the first error every read returns zero.
type decoder struct {
	rest   []byte
	err    error
	owners *Owners
}

func (r *decoder) fail(reason string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s", ErrMalformed, reason)
	}
	r.rest = nil
}

func (r *decoder) byte() byte {
	if len(r.rest) == 0 {
		r.fail("unexpected end of data")
		return 0
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return b
}

func (r *decoder) uint(limit uint64) uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > limit {
		r.fail("number is truncated or out of range")
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *decoder) bytes(limit int) []byte {
	n := int(r.uint(uint64(limit)))
	if n > len(r.rest) {
		r.fail("string is truncated")
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *decoder) token() uint64 {
	if len(r.rest) < 8 {
		r.fail("token is truncated")
		return 0
	}
	token := binary.BigEndian.Uint64(r.rest)
	if token > maxToken {
		r.fail("token is out of range")
		return 0
	}
	r.rest = r.rest[8:]
	return token
}

func (r *decoder) duration() time.Duration { return time.Duration(r.uint(math.MaxInt64)) }

func (r *decoder) limit(kind byte) lockcore.Limit {
	if kind&flagShared == 0 {
		return lockcore.Exclusive
	}
	limit := lockcore.Limit(r.uint(uint64(lockcore.Unlimited)))
	if limit < 2 {
		r.fail("limit of a shared lock is out of range")
	}
	return limit
}

func (r *decoder) owner() *lockcore.Owner {
	return r.owners.intern(r.bytes(maxClientID), r.bytes(maxOrigin))
}

// end skips any facts, and returns the first error. Other unread bytes are an error too.
func (r *decoder) end() error {
	r.facts()
	if r.err == nil && len(r.rest) > 0 {
		r.fail("trailing bytes after frame")
	}
	return r.err
}

// maxOwners is the size at which an Owners cache is emptied.
const maxOwners = 1 << 16

// Owners interns decoded owners, so that a client's locks share one value. The zero value is ready
// to use. It is not safe for concurrent use.
type Owners struct {
	known map[lockcore.Owner]*lockcore.Owner
	last  *lockcore.Owner
}

func (o *Owners) intern(client, origin []byte) *lockcore.Owner {
	addr, identity := cutOrigin(origin)
	if l := o.last; l != nil && l.Client == string(client) && l.Addr == string(addr) && l.Identity == string(identity) {
		return l
	}
	if o.known == nil || len(o.known) >= maxOwners {
		o.known = make(map[lockcore.Owner]*lockcore.Owner)
	}
	owner := lockcore.Owner{Client: string(client), Addr: string(addr), Identity: string(identity)}
	o.last = o.known[owner]
	if o.last == nil {
		o.last = new(owner) // A copy, so that owner stays on the stack when it is known.
		o.known[owner] = o.last
	}
	return o.last
}
