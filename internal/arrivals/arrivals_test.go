package arrivals

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestEvictsOldestOfLargestNetwork(t *testing.T) {
	t.Parallel()
	var q Queue[string]
	var last *Place[string]
	for _, from := range []string{"a", "b", "b", "c", "b", "a"} {
		last = q.Add(from, fmt.Sprintf("%s%d", from, q.Len()))
	}
	var got []string
	for value, ok := q.Pop(); ok; value, ok = q.Pop() {
		got = append(got, value)
	}
	if want := []string{"b1", "a0", "b2", "c3", "b4", "a5"}; !slices.Equal(got, want) {
		t.Errorf("evicted %q, want %q", got, want)
	}
	q.Remove(last) // It has been evicted, so this does nothing.
	if q.Len() != 0 {
		t.Errorf("Len() = %d, want 0", q.Len())
	}
}

func TestQueueMatchesLinearSearch(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		var q Queue[int]
		var all []*Place[int]
		for i := range 300 {
			if len(all) > 0 && r.IntN(5) < 2 {
				gone := r.IntN(len(all))
				q.Remove(all[gone])
				all = slices.Delete(all, gone, gone+1)
			} else {
				all = append(all, q.Add(string(rune('a'+r.IntN(5))), i))
			}
			got, ok := q.Next()
			want := search(all)
			if ok != (want != nil) || q.Len() != len(all) || ok && got != want.value {
				t.Fatalf("seed %d, step %d: Next() = %d, want %+v", seed, i, got, want)
			}
		}
	}
}

func search(all []*Place[int]) (next *Place[int]) {
	largest, counts := 0, map[string]int{}
	for _, p := range all {
		counts[p.network.name]++
	}
	for _, p := range all { // the oldest first
		if count := counts[p.network.name]; count > largest {
			next, largest = p, count
		}
	}
	return next
}

func TestNetwork(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{
		"192.0.2.7:4711":           "192.0.2.7",
		"[::ffff:192.0.2.7]:4711":  "192.0.2.7",
		"[2001:db8:1:2:3:4:5:6]:7": "2001:db8:1:2::/64",
		"[fe80::1%eth0]:7":         "fe80::/64",
		"@":                        "",
		"pipe":                     "",
		"":                         "",
	} {
		if got := Network(addr); got != want {
			t.Errorf("Network(%q) = %q, want %q", addr, got, want)
		}
	}
}
