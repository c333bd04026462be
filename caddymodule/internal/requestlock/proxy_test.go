package requestlock

import "testing"

func TestOnlyUpstreamsThatFailMoreThanTheOthersAreOut(t *testing.T) {
	for name, c := range map[string]struct {
		fails []int
		// out is how many of the first upstreams stand out.
		out int
	}{
		"one failure":                       {[]int{1, 0}, 0},
		"one is broken":                     {[]int{2, 0, 0, 0}, 1},
		"the only one":                      {[]int{100}, 0},
		"a few bad requests":                {[]int{2, 2, 2, 0}, 0},
		"many bad requests":                 {[]int{31, 25, 22, 19}, 0},
		"one is broken beside bad requests": {[]int{12, 6, 5, 5}, 1},
		"all but one are broken":            {[]int{6, 6, 6, 0}, 3},
	} {
		for i, fails := range c.fails {
			if got := standsOut(fails, c.fails); got != (i < c.out) {
				t.Errorf("%s: standsOut(%d, %v) = %t", name, fails, c.fails, got)
			}
		}
	}
}
