//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/test/workload"
)

// checkOrder checks that every acquire that started at or after the given instant got a greater
// token than all acquires that had returned before it started, on any key.
func checkOrder(attempts []*attempt, after instant) error {
	byCall := slices.SortedFunc(slices.Values(attempts), func(a, b *attempt) int { return cmp.Compare(a.acquireStart, b.acquireStart) })
	byReturn := slices.SortedFunc(slices.Values(attempts), func(a, b *attempt) int { return cmp.Compare(a.acquireEnd, b.acquireEnd) })
	greatest, next := new(attempt), 0
	for _, a := range byCall {
		for ; byReturn[next].acquireEnd < a.acquireStart; next++ {
			if byReturn[next].token > greatest.token {
				greatest = byReturn[next]
			}
		}
		if a.acquireStart >= after && a.token <= greatest.token {
			return fmt.Errorf("token %d of %s, requested at %s, is not above token %d of %s, granted by %s",
				a.token, a.key, a.acquireStart, greatest.token, greatest.key, greatest.acquireEnd)
		}
	}
	return nil
}

// checkUnique adds the tokens to seen, and checks that none was granted before.
func checkUnique(seen workload.Tokens, attempts []*attempt) error {
	for _, a := range attempts {
		if err := seen.Add(a.token, a.key); err != nil {
			return err
		}
	}
	return nil
}

// overlap is a period in which two callers relied on the same key.
type overlap struct {
	first, second *attempt
	duration      time.Duration
}

func (o overlap) String() string {
	return fmt.Sprintf("%s had two holders for %s: client %d with token %d from %s until %s, client %d with token %d from %s until %s",
		o.first.key, o.duration, o.first.client, o.first.token, o.first.heldFrom, o.first.heldUntil,
		o.second.client, o.second.token, o.second.heldFrom, o.second.heldUntil)
}

// overlaps returns the overlaps in the attempts of one key.
func overlaps(attempts []*attempt) (found []overlap) {
	byGrant := slices.SortedFunc(slices.Values(attempts), func(a, b *attempt) int { return cmp.Compare(a.heldFrom, b.heldFrom) })
	var holds []*attempt
	for _, a := range byGrant {
		holds = slices.DeleteFunc(holds, func(h *attempt) bool { return h.heldUntil <= a.heldFrom })
		for _, h := range holds {
			if duration := min(h.heldUntil, a.heldUntil) - a.heldFrom; duration > 0 {
				found = append(found, overlap{h, a, duration})
			}
		}
		holds = append(holds, a)
	}
	return found
}
