package priority_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/role"
)

// The first release would take a lapsed lock with the floor for a running one.
func TestSavedLocksHaveTheFloorOnlyForPeersThatKnowIt(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		storage := hosttest.SavedStorage(t)
		for _, restores := range []bool{false, true} {
			h := hosttest.NewHost(t)
			h.Storage = storage.Copy()
			settings := h.Settings()
			settings.Cluster = hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr)
			other := hosttest.StartWithFakePeer(t, h, hosttest.NoLinks{}, settings)
			other.Events.Up(other)
			other.SendControl(t, engine.ControlMessage{
				Message: role.Message{Heartbeat: &role.Heartbeat{
					Role: role.Active, Generation: hosttest.LeaderGeneration, Active: hosttest.PeerAddr, Peers: []string{hosttest.PeerAddr, hosttest.SelfAddr},
				}},
				MergeMessage: engine.MergeMessage{MergesSaved: restores},
			})
			sent := other.Events.Pull(other, nil, 1<<20)
			if got := bytes.Contains(sent, []byte(`C{"Stored":`)); got != restores {
				t.Errorf("peer restores = %t, but locks sent = %t:\n%q", restores, got, sent)
			}
			if !h.Storage.Has("state") {
				t.Errorf("peer restores = %t: the state file was deleted before the node had a copy", restores)
			}
		}
	})
}

func TestSavedLocksAreRestoredIfTheyFitBesideLaterGrants(t *testing.T) {
	t.Parallel()
	cases := []struct {
		key, saved, later  string
		released, restored bool
	}{
		{"readers", "/*", "/*", false, true},
		{"pool", "/2", "/2", false, true},
		{"full pool", "/2", "/* /*", false, false},
		{"pool that was used", "/2", "/2 /2", true, true},
		{"later writer", "/*", "/1", true, false},
		{"later reader", "/1", "/*", true, false},
	}
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewCluster(t, 2, func(o *replication.Options) { o.FailureTimeout = time.Minute })
		active, late := nodes[0], nodes[1]
		late.Start()
		active.Start()
		hosttest.AwaitSettled(t, active, late)
		active.Stop()
		hosttest.AwaitSettled(t, late)
		saver, tokens := late.Caller(), make(map[string]string)
		for _, c := range cases {
			tokens[c.key] = saver.Acquire("600"+c.saved, c.key)
		}
		saver.HangUp()
		late.Stop()
		time.Sleep(3 * time.Second) // A node that has not stored the last generation gets past it only by its clock.
		active.StartAlone()
		caller := active.Caller()
		for _, c := range cases {
			for limit := range strings.FieldsSeq(c.later) {
				if token := caller.Acquire("600"+limit, c.key); c.released {
					caller.Call("R " + token + " " + c.key)
				}
			}
		}
		late.Start()
		hosttest.AwaitSettled(t, active, late)
		for _, c := range cases {
			if got := caller.Call("K " + tokens[c.key] + " 600 " + c.key); strings.HasPrefix(got, "K ") != c.restored {
				t.Errorf("got %q, want restored = %t", got, c.restored)
			}
		}
	})
}
