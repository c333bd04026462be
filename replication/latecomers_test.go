package replication

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/caddylock/caddylock/replication/cluster"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/reconcile"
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
		other.sendControl(t, cluster.ControlMessage{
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
