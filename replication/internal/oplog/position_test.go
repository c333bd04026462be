package oplog

import "testing"

func TestBeforeIsATotalOrder(t *testing.T) {
	var all []Position
	for i := range 3 * 3 * 3 * 3 {
		all = append(all, Position{uint64(i / 27), uint64(i / 9 % 3), 0, uint64(i / 3 % 3), i % 3})
	}
	for i, p := range all {
		for j, q := range all {
			if p.Before(q) != (i < j) {
				t.Errorf("%+v.Before(%+v) = %t, want the opposite", p, q, p.Before(q))
			}
		}
	}
}
