package setup

import (
	"testing"

	"golang.org/x/net/idna"
)

func TestServerNamesAreJudgedAsByCaddy(t *testing.T) {
	t.Parallel()
	for _, label := range []string{"a", "lock-a", "1a", "a_b", "_a", "a-", "ab--", "a--b", "ab--c", "abc--d", "xn--bcher-kva", "xn--a"} {
		for _, host := range []string{label, label + ".example.com", "lock." + label} {
			_, want := idna.Lookup.ToASCII(host)
			if got := (node{host: host}).checkServerName(); (got == nil) != (want == nil) {
				t.Errorf("%s: got %v, but package idna says %v", host, got, want)
			}
		}
	}
}
