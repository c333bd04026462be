//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// checkOrder wants every token that was asked for after a moment to be greater than all
// whose acquires had returned by then. The key does not matter. It returns what is wrong,
// or nothing.
func checkOrder(tenures []*tenure, after instant) string {
	byCall := slices.SortedFunc(slices.Values(tenures), func(a, b *tenure) int { return cmp.Compare(a.asked, b.asked) })
	byReturn := slices.SortedFunc(slices.Values(tenures), func(a, b *tenure) int { return cmp.Compare(a.answered, b.answered) })
	greatest, next := new(tenure), 0
	for _, t := range byCall {
		for ; byReturn[next].answered < t.asked; next++ {
			if byReturn[next].token > greatest.token {
				greatest = byReturn[next]
			}
		}
		if t.asked >= after && t.token <= greatest.token {
			return fmt.Sprintf("token %d of %s, asked for at %s, is not above %d of %s, which was there at %s",
				t.token, t.key, t.asked, greatest.token, greatest.key, greatest.answered)
		}
	}
	return ""
}

// tokens are all that were ever granted, with their keys.
type tokens map[uint64]string

// check wants tokens that were never granted before.
func (all tokens) check(tenures []*tenure) string {
	for _, t := range tenures {
		if other, twice := all[t.token]; twice {
			return fmt.Sprintf("token %d was granted for %s and for %s", t.token, other, t.key)
		}
		all[t.token] = t.key
	}
	return ""
}

// overlap is a time in which two programs believed that they held one key.
type overlap struct {
	first, second *tenure
	lasted        time.Duration
}

func (o overlap) String() string {
	return fmt.Sprintf("%s had two holders for %s: client %d with token %d from %s until %s, client %d with token %d from %s until %s",
		o.first.key, o.lasted, o.first.client, o.first.token, o.first.since, o.first.believed,
		o.second.client, o.second.token, o.second.since, o.second.believed)
}

// overlaps returns when a key had two holders, as far as these knew.
func overlaps(tenures []*tenure) (found []overlap) {
	byGrant := slices.SortedFunc(slices.Values(tenures), func(a, b *tenure) int { return cmp.Compare(a.since, b.since) })
	var holds []*tenure
	for _, t := range byGrant {
		holds = slices.DeleteFunc(holds, func(h *tenure) bool { return h.believed <= t.since })
		for _, h := range holds {
			if lasted := min(h.believed, t.believed) - t.since; lasted > 0 {
				found = append(found, overlap{h, t, lasted})
			}
		}
		holds = append(holds, t)
	}
	return found
}
