package requestlock

import (
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"
)

func choiceOf(addrs string) *choice {
	c := &choice{addrs: strings.Fields(addrs), byAddr: make(map[string]*reverseproxy.Upstream)}
	for _, addr := range c.addrs {
		c.byAddr[addr] = &reverseproxy.Upstream{Dial: addr}
	}
	return c
}

func TestWaiterYieldsOnlyToThoseThatHaveItsOldAddresses(t *testing.T) {
	cases := map[string]struct {
		old, current, earlier string
		want                  bool
	}{
		"a new address":              {"a", "b", "a", true},
		"a further address":          {"a b", "a b c", "b a", true},
		"an address after none":      {"", "b", "", true},
		"the same addresses":         {"a b", "b a", "a b", false},
		"both know the new address":  {"a", "b", "b", false},
		"another route is down, too": {"a", "b", "x", false},
	}
	for name, c := range cases {
		old := choiceOf(c.old)
		w := &waiter{choice: choiceOf(c.current)}
		q := queue{{choice: choiceOf(c.earlier)}, w, {choice: old}}
		if got := q.hasStaleListBefore(w, old); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
