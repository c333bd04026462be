package bench

import (
	"fmt"
	"strconv"

	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxTokenDigits is the length of the longest token, 2^64-1.
const maxTokenDigits = 20

// churn is a script that acquires and releases a number of new keys per slot. Each connection needs
// its own.
type churn struct {
	keys int
	used []int // by slot
}

func newChurn(conn *load.Conn, keys int) *churn {
	return &churn{keys: keys, used: make([]int, conn.Slots())}
}

func (script *churn) Next(conn *load.Conn, s *load.Slot) error {
	if s.Answered() == wire.OpAcquire {
		conn.Release(s)
		return nil
	}
	if s.Answered() == wire.OpRelease {
		conn.Count()
	}
	used := &script.used[s.Index()]
	if *used < script.keys {
		s.SetRound(*used)
		*used++
		conn.Acquire(s)
	}
	return nil
}

// hold is a script that acquires a number of keys per slot and keeps their tokens. Each connection
// needs its own.
type hold struct {
	keys   int
	tokens [][]uint64 // by slot, then by round
	digits []byte     // buffer for formatting a token
}

func newHold(conn *load.Conn, keys int) *hold {
	h := &hold{keys: keys, tokens: make([][]uint64, conn.Slots()), digits: make([]byte, 0, maxTokenDigits)}
	for i := range h.tokens {
		h.tokens[i] = make([]uint64, 0, keys)
	}
	return h
}

func (script *hold) Next(conn *load.Conn, s *load.Slot) error {
	tokens := &script.tokens[s.Index()]
	if s.Answered() == wire.OpAcquire {
		token, err := strconv.ParseUint(string(s.Token()), 10, 64)
		if err != nil {
			return fmt.Errorf("reading a token: %w", err)
		}
		*tokens = append(*tokens, token)
		conn.Count()
	}
	if len(*tokens) < script.keys {
		s.SetRound(len(*tokens))
		conn.Acquire(s)
	}
	return nil
}

// releaseAll is a script that releases the keys of a hold in reverse order.
type releaseAll struct{ *hold }

func (script releaseAll) Next(conn *load.Conn, s *load.Slot) error {
	tokens := &script.tokens[s.Index()]
	if s.Answered() == wire.OpRelease {
		conn.Count()
	}
	if last := len(*tokens) - 1; last >= 0 {
		s.SetRound(last)
		s.SetToken(strconv.AppendUint(script.digits[:0], (*tokens)[last], 10))
		*tokens = (*tokens)[:last]
		conn.Release(s)
	}
	return nil
}
