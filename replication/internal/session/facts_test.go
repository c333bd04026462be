package session_test

import (
	"testing"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestServerNamesItsAbilitiesWithoutAnyRight(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, twoTeams())
	h.ConnectAs("janitor").Expect("K#1 0 can facts wings", "F#1 facts final extend outcome queue offer pools")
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

func TestExtendNeverShortensALease(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	c := h.Connect()
	for lease, want := range map[string]float64{"3600": 3600, "100": 600} {
		key := "key of " + lease
		c.Call("K+extend " + c.Acquire(lease, key) + " 600 " + key)
		if lock, _, _ := h.Node.Lock(key); lock.Left.Seconds() < want-60 || lock.Left.Seconds() > want {
			t.Errorf("lease of %s s: got %s left, want %v s", lease, lock.Left, want)
		}
	}
}
