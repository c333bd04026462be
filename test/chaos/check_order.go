//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"iter"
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

// overlap is a period in which more callers relied on a key than their limits allow. Among them,
// first asked for the key first, and second got it last.
type overlap struct {
	first, second *attempt
	duration      time.Duration
}

func (o overlap) String() string {
	return fmt.Sprintf("%s had too many holders for %s, among them client %d with token %d from %s until %s, client %d with token %d from %s until %s",
		o.first.key, o.duration, o.first.client, o.first.token, o.first.heldFrom, o.first.heldUntil,
		o.second.client, o.second.token, o.second.heldFrom, o.second.heldUntil)
}

// arrivals yields each attempt of one key when its caller begins to rely on it, together with the
// other holders at that instant.
func arrivals(attempts []*attempt) iter.Seq2[*attempt, []*attempt] {
	byGrant := slices.SortedFunc(slices.Values(attempts), func(a, b *attempt) int { return cmp.Compare(a.heldFrom, b.heldFrom) })
	return func(yield func(*attempt, []*attempt) bool) {
		var holds []*attempt
		for _, a := range byGrant {
			holds = slices.DeleteFunc(holds, func(h *attempt) bool { return h.heldUntil <= a.heldFrom })
			if a.heldFrom < a.heldUntil && !yield(a, holds) {
				return
			}
			holds = append(holds, a)
		}
	}
}

// overlaps returns the overlaps in the attempts of one key.
func overlaps(attempts []*attempt) (found []overlap) {
	for a, others := range arrivals(attempts) {
		for _, h := range others {
			staying := slices.DeleteFunc(slices.Clone(others), func(o *attempt) bool { return o.heldUntil < h.heldUntil })
			if !tolerant(append(staying, a)) {
				first := slices.MinFunc(staying, func(a, b *attempt) int { return cmp.Compare(a.acquireStart, b.acquireStart) })
				found = append(found, overlap{first, a, min(h.heldUntil, a.heldUntil) - a.heldFrom})
			}
		}
	}
	return found
}
