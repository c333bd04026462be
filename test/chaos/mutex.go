//go:build linux

package chaos

import (
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"
)

// mutexState is a key as a linearizable mutex with leases: its holder, the moment from
// which on the server may end that one's lease, and the last token.
type mutexState struct {
	holder, last uint64
	deadline     instant
}

// step is an acquire that was granted, or a release that was confirmed. It had its
// effect at some moment until done.
type step struct {
	release  bool
	token    uint64
	deadline instant
	done     instant
}

// mutex is the model that porcupine holds a history of one key against.
var mutex = porcupine.Model{
	Init: func() any { return mutexState{} },
	Step: func(state, input, _ any) (bool, any) {
		return state.(mutexState).after(input.(step))
	},
	DescribeOperation: func(input, _ any) string {
		s := input.(step)
		if s.release {
			return fmt.Sprintf("release %d", s.token)
		}
		return fmt.Sprintf("acquire: %d", s.token)
	},
}

func (m mutexState) after(s step) (possible bool, next mutexState) {
	if s.release {
		if m.holder == s.token {
			return true, mutexState{last: m.last}
		}
		// A release that is repeated is confirmed also if the lease ended meanwhile.
		return s.done >= s.deadline, m
	}
	free := m.holder == 0 || s.done >= m.deadline
	return free && s.token > m.last, mutexState{s.token, s.token, s.deadline}
}

// checking is how long porcupine may look for an order. It takes milliseconds.
const checking = 2 * time.Minute

// checkMutex wants an order of all calls of one key in which it has one holder at a time
// and its tokens grow. It returns what is wrong, or nothing.
func checkMutex(tenures []*tenure) string {
	var calls []porcupine.Operation
	for _, t := range tenures {
		calls = append(calls, porcupine.Operation{
			ClientId: t.client, Call: int64(t.asked), Return: int64(t.answered),
			Input: step{token: t.token, deadline: t.freeFrom(), done: t.answered},
		})
		if t.outcome == released {
			calls = append(calls, porcupine.Operation{
				ClientId: t.client, Call: int64(t.leaving), Return: int64(t.gone),
				Input: step{release: true, token: t.token, deadline: t.freeFrom(), done: t.gone},
			})
		}
	}
	switch porcupine.CheckOperationsTimeout(mutex, calls, checking) {
	case porcupine.Illegal:
		return "no order of the calls has one holder at a time and tokens that grow"
	case porcupine.Unknown:
		return fmt.Sprintf("no order of the calls was found within %s", checking)
	default:
		return ""
	}
}

// freeFrom is the earliest moment at which the key may be free although nobody has
// confirmed a release.
func (t *tenure) freeFrom() instant {
	if t.outcome == left && t.leaving > 0 {
		return min(t.deadline, t.leaving)
	}
	return t.deadline
}

// byReign divides the tenures of a key by who granted them.
func byReign(tenures []*tenure) map[uint64][]*tenure {
	reigns := make(map[uint64][]*tenure)
	for _, t := range tenures {
		reigns[reign(t.token)] = append(reigns[reign(t.token)], t)
	}
	return reigns
}
