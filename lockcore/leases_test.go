package lockcore

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// The leases fill several pages, many end at the same instant, and their numbers pass 2^32.
func TestLeasesOfManyPagesEndInOrder(t *testing.T) {
	t.Parallel()
	type lease struct {
		key   []byte
		token uint64
		end   time.Duration
	}
	random := rand.New(rand.NewPCG(1, 2))
	table, _ := newTestTable(t)
	table.deadlineSeq = math.MaxUint32 - 10*perPage
	var leases []lease // in the order in which they were set
	for i := range 20 * perPage {
		l := lease{key: numbered(i), end: time.Duration(1 + random.IntN(20))}
		if action := random.IntN(4); action < 2 || len(leases) == 0 {
			l.token = table.Acquire(0, anonymous().acquire(string(l.key), 0, l.end, 0))[0].Token
			leases = append(leases, l)
		} else {
			at := random.IntN(len(leases))
			l.key, l.token = leases[at].key, leases[at].token
			if leases = slices.Delete(leases, at, at+1); action == 2 {
				expect(t, table.Release(0, &Release{Key: l.key, Token: l.token}), Released)
				continue
			}
			expect(t, table.Keep(0, &Keep{Key: l.key, Token: l.token, Lease: l.end}), Kept)
			leases = append(leases, l)
		}
	}
	check(t, table)
	slices.SortStableFunc(leases, func(a, b lease) int { return cmp.Compare(a.end, b.end) })
	for len(leases) > 0 {
		for _, limit := range []Instant{Instant(leases[0].end) - 1, Instant(leases[0].end) + 1} {
			if got, want := table.DueBefore(limit), min(limit, Instant(leases[0].end)); got != want {
				t.Fatalf("DueBefore(%d) = %d, want %d", limit, got, want)
			}
		}
		if due := table.Due(); due != Instant(leases[0].end) {
			t.Fatalf("Due() = %d, want %d", due, leases[0].end)
		}
		for _, e := range table.Tick(table.Due()) {
			if e.Token != leases[0].token {
				t.Fatalf("the token %d expired, want %d", e.Token, leases[0].token)
			}
			leases = leases[1:]
		}
	}
}
