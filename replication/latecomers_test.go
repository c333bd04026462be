package replication

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/replication/internal/priority/reconcile"
	"github.com/caddylock/caddylock/replication/role"
)

// A node of an earlier release would merge them without knowing which ones were released since.
func TestSavedLocksAreSentOnlyToPeersThatRestoreThem(t *testing.T) {
	t.Parallel()
	storage := savedStorage(t)
	for _, restores := range []bool{false, true} {
		h := newHost(t)
		h.storage = storage.copy()
		settings := h.settings()
		settings.Cluster = clusterOf(peerAddr, selfAddr)
		other := startWithFakePeer(t, h, noLinks{}, settings)
		other.events.Up(other)
		other.sendControl(t, priority.ControlMessage{
			Message: role.Message{Heartbeat: &role.Heartbeat{
				Role: role.Active, Generation: leaderGeneration, Active: peerAddr, Peers: []string{peerAddr, selfAddr},
			}},
			MergeMessage: reconcile.Message{MergesSaved: restores},
		})
		sent := other.events.Pull(other, nil, 1<<20)
		if got := bytes.Contains(sent, []byte(`C{"Stored":`)); got != restores {
			t.Errorf("peer restores = %t, but locks sent = %t:\n%q", restores, got, sent)
		}
		if !h.storage.has("state") {
			t.Errorf("peer restores = %t: the state file was deleted before the node had a copy", restores)
		}
	}
}

// The history may come from an earlier process and lack later decisions.
func TestDecisionHistoryFromBrokenLinkIsDiscarded(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		other := startStandby(t, h, noLinks{})
		adopted := func() bool {
			synctest.Wait()
			h.node.reconciler.DropHistory()
			h.node.reconciler.InheritHistory()
			return h.node.reconciler.HasHistory()
		}
		offer := oplog.AppendControl(nil, role.Message{Offer: &role.Offer{ID: 1, Generation: leaderGeneration}})
		decisions := oplog.AppendControl(nil, reconcile.Message{History: &reconcile.HistoryPart{FirstGeneration: 1, MinGeneration: 1}})
		other.send(t, decisions)
		other.send(t, offer)
		if !adopted() {
			t.Error("the offer did not adopt the history")
		}
		other.send(t, decisions)
		other.send(t, offer) // The next offer must replace this history too.
		other.send(t, decisions)
		other.events.Down(other, nil)
		other.lead(t, h)
		other.send(t, offer)
		if adopted() {
			t.Error("the offer adopted the history from an earlier link")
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
	nodes := newCluster(t, 2, func(o *Options) { o.FailureTimeout = time.Minute })
	active, late := nodes[0], nodes[1]
	late.start()
	active.start()
	awaitSettled(t, active, late)
	active.stop()
	awaitSettled(t, late)
	saver, tokens := late.caller(), make(map[string]string)
	for _, c := range cases {
		tokens[c.key] = saver.Acquire("600"+c.saved, c.key)
	}
	saver.HangUp()
	late.stop()
	active.start()
	awaitSettled(t, active)
	caller := active.caller()
	for _, c := range cases {
		for limit := range strings.FieldsSeq(c.later) {
			if token := caller.Acquire("600"+limit, c.key); c.released {
				caller.Call("R " + token + " " + c.key)
			}
		}
	}
	late.start()
	awaitSettled(t, active, late)
	for _, c := range cases {
		if got := caller.Call("K " + tokens[c.key] + " 600 " + c.key); strings.HasPrefix(got, "K ") != c.restored {
			t.Errorf("got %q, want restored = %t", got, c.restored)
		}
	}
}
