//go:build linux

package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// keyState models a key as a linearizable lock with leases and limits.
type keyState struct {
	// holders are sorted by token. States share the slice, so it must not be changed.
	holders []*attempt
	grants  int
}

// step is a granted acquire or a confirmed release.
type step struct {
	*attempt
	release bool
	// rank is the number of the key's grants with a smaller token. Requiring each grant at its rank
	// saves porcupine from trying every subset of concurrent readers.
	rank int
}

// keyModel is the porcupine model for the history of one key.
var keyModel = porcupine.Model{
	Init: func() any { return keyState{} },
	Step: func(state, input, _ any) (bool, any) {
		return state.(keyState).after(input.(step))
	},
	Equal: func(a, b any) bool {
		x, y := a.(keyState), b.(keyState)
		return x.grants == y.grants && slices.Equal(x.holders, y.holders)
	},
}

func (k keyState) after(s step) (ok bool, next keyState) {
	holders := slices.Clone(k.holders)
	if s.release {
		return true, keyState{slices.DeleteFunc(holders, func(h *attempt) bool { return h == s.attempt }), k.grants}
	}
	holders = slices.DeleteFunc(holders, func(h *attempt) bool { return h.freeFrom() <= s.acquireEnd })
	holders = append(holders, s.attempt)
	return s.rank == k.grants && tolerant(holders), keyState{holders, k.grants + 1}
}

// checkTimeout bounds porcupine's search, which usually takes milliseconds.
const checkTimeout = 2 * time.Minute

// checkHolders checks that the calls on one key have an order in which its holders tolerate each
// other and its tokens increase.
func checkHolders(attempts []*attempt) error {
	var calls []porcupine.Operation
	byToken := slices.SortedFunc(slices.Values(attempts), func(a, b *attempt) int { return cmp.Compare(a.token, b.token) })
	for rank, a := range byToken {
		calls = append(calls, porcupine.Operation{
			ClientId: a.client, Call: int64(a.acquireStart), Return: int64(a.acquireEnd),
			Input: step{attempt: a, rank: rank},
		})
		if a.outcome == released {
			calls = append(calls, porcupine.Operation{
				ClientId: a.client, Call: int64(a.releaseStart), Return: int64(a.releaseEnd),
				Input: step{attempt: a, release: true},
			})
		}
	}
	switch porcupine.CheckOperationsTimeout(keyModel, calls, checkTimeout) {
	case porcupine.Illegal:
		return errors.New("no order of the calls keeps the limits and has increasing tokens")
	case porcupine.Unknown:
		return fmt.Errorf("no order of the calls was found within %s", checkTimeout)
	default:
		return nil
	}
}

// freeFrom returns the earliest instant at which the lock may end without a confirmed release.
func (a *attempt) freeFrom() instant {
	switch {
	case a.outcome == released && a.releaseEnd < a.deadline:
		// A later confirmation proves nothing, because a resent release is confirmed even if the
		// lease has expired.
		return never
	case a.outcome == lost && a.together:
		// The client releases the other keys as soon as it has lost one.
		return a.acquireStart
	case a.outcome == unconfirmed && a.releaseStart > 0:
		return min(a.deadline, a.releaseStart)
	}
	return a.deadline
}

// byTerm groups attempts by the term of their tokens.
func byTerm(attempts []*attempt) map[uint64][]*attempt {
	terms := make(map[uint64][]*attempt)
	for _, a := range attempts {
		terms[term(a.token)] = append(terms[term(a.token)], a)
	}
	return terms
}
