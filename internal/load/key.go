package load

import "fmt"

// A key is a prefix followed by the connection, round and slot numbers: "0007/0000042/063". The
// round starts at 0. Scripts that need fresh keys increment it.
const (
	connDigits, roundDigits, slotDigits = 4, 7, 3

	// KeyLength is the length of a key without its prefix.
	KeyLength = connDigits + 1 + roundDigits + 1 + slotDigits

	// MaxConns is the number of connections that can have distinct keys.
	MaxConns = 10_000
	// MaxSlots is the maximum number of slots on a connection.
	MaxSlots = 1000
)

func newKey(prefix string, conn, slot int) []byte {
	return fmt.Appendf(nil, "%s%0*d/%0*d/%0*d", prefix, connDigits, conn, roundDigits, 0, slotDigits, slot)
}

func setRound(key []byte, round int) {
	end := len(key) - slotDigits - 1
	for i := end - 1; i >= end-roundDigits; i-- {
		key[i] = byte('0' + round%10)
		round /= 10
	}
}

// slotOfKey returns the slot number in key. The result is arbitrary for a malformed key.
func slotOfKey(key []byte) int {
	slot := 0
	for _, c := range key[len(key)-slotDigits:] {
		slot = 10*slot + int(c) - '0'
	}
	return slot
}
