package session_test

import (
	"testing"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestServerNamesItsAbilitiesWithoutAnyRight(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, twoTeams())
	h.ConnectAs("janitor").Expect("K#1 0 can facts wings", "F#1 facts final")
}

func TestFactAndTagBothMakeALeaseFinal(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	c := h.Connect()
	for head, want := range map[string]bool{"K+final": true, "K#10000000000000000001": true, "K+colour=red": false} {
		key := "key of " + head
		c.Call(head + " " + c.Acquire("3600", key) + " 600 " + key)
		if lock, _, _ := h.Node.Lock(key); lock.Final != want || lock.Left.Seconds() > 600 {
			t.Errorf("%s: got %+v, want a renewed lease with Final = %t", head, lock, want)
		}
	}
}
