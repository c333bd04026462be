package load

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// noOp means that a slot has no request.
const noOp wire.Op = 0

// maxTokenDigits is the length of the longest token, 2^64-1.
const maxTokenDigits = 20

// Slot is a sequence of requests for one key, with one in flight at a time. Only the goroutine that
// runs its connection may use it.
type Slot struct {
	key      []byte
	index    int
	sent     time.Duration
	awaits   wire.Op
	answered wire.Op
	token    token
}

// Index returns the slot's number on its connection, starting at 0.
func (s *Slot) Index() int { return s.index }

// Answered returns the op of the latest reply, wire.OpAcquire or wire.OpRelease. It returns 0 at
// the start of a script.
func (s *Slot) Answered() wire.Op { return s.answered }

// Token returns the digits of the last grant's token, valid until the next one.
func (s *Slot) Token() []byte { return s.token.text() }

// SetToken sets the decimal token for the next release.
func (s *Slot) SetToken(text []byte) { s.token.set(text) }

// token is a fencing token in decimal, so that comparing and sending it needs no conversion.
type token struct {
	length int
	digits [maxTokenDigits]byte
}

func (t *token) text() []byte { return t.digits[:t.length] }

func (t *token) set(text []byte) { t.length = copy(t.digits[:], text) }

// isBelow reports whether t is less than text. Neither may have leading zeros. The empty token is
// less than any other.
func (t *token) isBelow(text []byte) bool {
	if len(text) != t.length {
		return len(text) > t.length
	}
	return string(text) > string(t.text())
}

func isToken(text []byte) bool {
	if len(text) == 0 || len(text) > maxTokenDigits || text[0] < '1' {
		return false
	}
	for _, c := range text {
		if c < '0' || c > '9' {
			return false
		}
	}
	return true
}

// A key is a prefix followed by the connection and slot numbers: "0007/0000000/063". The zeros give it the
// length of a typical key.
const (
	connDigits, slotDigits = 4, 3

	// MaxConns is the number of connections that can have distinct keys.
	MaxConns = 10_000
	// MaxSlots is the maximum number of slots on a connection.
	MaxSlots = 1000
)

func newKey(prefix string, conn, slot int) []byte {
	return fmt.Appendf(nil, "%s%0*d/0000000/%0*d", prefix, connDigits, conn, slotDigits, slot)
}

// slotOfKey returns the slot number in key. The result is arbitrary for a malformed key.
func slotOfKey(key []byte) int {
	slot := 0
	for _, c := range key[len(key)-slotDigits:] {
		slot = 10*slot + int(c) - '0'
	}
	return slot
}
