//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"
)

// mutexState models a key as a linearizable mutex with leases. It holds the holder's token, the
// last token, and the earliest end of the holder's lease.
type mutexState struct {
	holder, last uint64
	deadline     instant
}

// step is a granted acquire or a confirmed release. It took effect no later than done.
type step struct {
	release  bool
	token    uint64
	deadline instant
	done     instant
}

// mutex is the porcupine model for the history of one key.
var mutex = porcupine.Model{
	Init: func() any { return mutexState{} },
	Step: func(state, input, _ any) (bool, any) {
		return state.(mutexState).after(input.(step))
	},
}

func (m mutexState) after(s step) (ok bool, next mutexState) {
	if s.release {
		if m.holder == s.token {
			return true, mutexState{last: m.last}
		}
		// A resent release is confirmed even if the lease has expired in the meantime.
		return s.done >= s.deadline, m
	}
	free := m.holder == 0 || s.done >= m.deadline
	return free && s.token > m.last, mutexState{s.token, s.token, s.deadline}
}

// checkTimeout bounds porcupine's search, which usually takes milliseconds.
const checkTimeout = 2 * time.Minute

// checkMutex checks that the calls on one key have an order in which the key has one holder at a
// time and its tokens increase.
func checkMutex(attempts []*attempt) error {
	var calls []porcupine.Operation
	for _, a := range attempts {
		calls = append(calls, porcupine.Operation{
			ClientId: a.client, Call: int64(a.acquireStart), Return: int64(a.acquireEnd),
			Input: step{token: a.token, deadline: a.freeFrom(), done: a.acquireEnd},
		})
		if a.outcome == released {
			calls = append(calls, porcupine.Operation{
				ClientId: a.client, Call: int64(a.releaseStart), Return: int64(a.releaseEnd),
				Input: step{release: true, token: a.token, deadline: a.freeFrom(), done: a.releaseEnd},
			})
		}
	}
	switch porcupine.CheckOperationsTimeout(mutex, calls, checkTimeout) {
	case porcupine.Illegal:
		return errors.New("no order of the calls has one holder at a time and increasing tokens")
	case porcupine.Unknown:
		return fmt.Errorf("no order of the calls was found within %s", checkTimeout)
	default:
		return nil
	}
}

// freeFrom returns the earliest instant at which the key may be free without a confirmed release.
func (a *attempt) freeFrom() instant {
	if a.outcome == unconfirmed && a.releaseStart > 0 {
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
