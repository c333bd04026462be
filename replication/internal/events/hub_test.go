package events

import (
	"testing"

	"github.com/caddylock/caddylock/replication/internal/env"
)

// A client can cause expiries as fast as it can acquire.
func TestExpiriesDoNotEvictOtherRecentEvents(t *testing.T) {
	t.Parallel()
	h := NewHub(env.New(env.Real()))
	h.Publish(Event{Kind: RoleChanged})
	for range 10 * maxRecent {
		h.Publish(Event{Kind: Expired, Key: "k", Waiters: 1})
	}
	for range maxRecent { // as for all holders of a shared key
		h.Publish(Event{Kind: Forced, Key: "k"})
	}
	h.Close()
	var got []Kind
	for e := range h.Watch(Watch{}).C {
		got = append(got, e.Kind)
	}
	if got[0] != RoleChanged || got[1] != Expired || got[len(got)-1] != Forced || len(got) > maxRecent {
		t.Errorf("got %d events %q, want the role, some expiries and the forced releases", len(got), got)
	}
}
