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

// ErrMalformed is about bytes that are no frame of this version.
var ErrMalformed = errors.New("malformed frame")

// The longest texts.
const (
	maxKey      = 1024
	maxClientID = 64
	// maxOrigin is the length of the longest address of a client (a Unix socket's
	// path or an IPv6 address with its zone and port) with its identity.
	maxOrigin = 512
)

func appendUint(buf []byte, v uint64) []byte { return binary.AppendUvarint(buf, v) }

func appendBytes(buf, b []byte) []byte { return append(appendUint(buf, uint64(len(b))), b...) }

func appendString(buf []byte, s string) []byte { return append(appendUint(buf, uint64(len(s))), s...) }

func appendDuration(buf []byte, d time.Duration) []byte { return appendUint(buf, uint64(max(0, d))) }

// appendToken does without a varint: a token fills eight bytes anyway.
func appendToken(buf []byte, token uint64) []byte { return binary.BigEndian.AppendUint64(buf, token) }

func appendOwner(buf []byte, o *lockcore.Owner) []byte {
	return AppendOrigin(appendString(buf, o.Client), o)
}

// AppendOrigin appends a text, its length before it, that says where an acquire came
// from: the address, and for a client that has proved who it is a NUL and its identity.
// So nodes and state files of a release that knew no identities take both for the
// address, and hand them on.
func AppendOrigin(buf []byte, o *lockcore.Owner) []byte {
	if o.Identity == "" {
		return appendString(buf, o.Addr)
	}
	buf = append(appendUint(buf, uint64(len(o.Addr)+1+len(o.Identity))), o.Addr...)
	return append(append(buf, 0), o.Identity...)
}

// CutOrigin takes the text of [AppendOrigin] apart.
func CutOrigin(origin []byte) (addr, identity []byte) {
	addr, identity, _ = bytes.Cut(origin, []byte{0})
	return addr, identity
}

// reader decodes. After the first error every read returns zero.
type reader struct {
	rest   []byte
	err    error
	owners *Owners
}

func (r *reader) fail(what string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s", ErrMalformed, what)
	}
	r.rest = nil
}

func (r *reader) byte() byte {
	if len(r.rest) == 0 {
		r.fail("it is cut off")
		return 0
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return b
}

func (r *reader) uint(limit uint64) uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > limit {
		r.fail("a number is cut off or out of range")
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) bytes(limit int) []byte {
	n := int(r.uint(uint64(limit)))
	if n > len(r.rest) {
		r.fail("a text is cut off")
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) token() uint64 {
	if len(r.rest) < 8 {
		r.fail("a token is cut off")
		return 0
	}
	token := binary.BigEndian.Uint64(r.rest)
	if token > maxToken {
		r.fail("a token is out of range")
		return 0
	}
	r.rest = r.rest[8:]
	return token
}

func (r *reader) duration() time.Duration { return time.Duration(r.uint(math.MaxInt64)) }

func (r *reader) owner() *lockcore.Owner {
	return r.owners.get(r.bytes(maxClientID), r.bytes(maxOrigin))
}

// maxOwners is how many owners are shared at a time.
const maxOwners = 1 << 16

// Owners shares what many entries have in common. The zero value is ready to use,
// by one goroutine.
type Owners struct {
	known map[lockcore.Owner]*lockcore.Owner
	last  *lockcore.Owner
}

func (o *Owners) get(client, origin []byte) *lockcore.Owner {
	addr, identity := CutOrigin(origin)
	if l := o.last; l != nil && l.Client == string(client) && l.Addr == string(addr) && l.Identity == string(identity) {
		return l
	}
	if o.known == nil || len(o.known) >= maxOwners {
		o.known = make(map[lockcore.Owner]*lockcore.Owner)
	}
	owner := lockcore.Owner{Client: string(client), Addr: string(addr), Identity: string(identity)}
	o.last = o.known[owner]
	if o.last == nil {
		o.last = &owner
		o.known[owner] = o.last
	}
	return o.last
}
