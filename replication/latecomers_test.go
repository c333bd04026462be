package replication

import (
	"bytes"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/role"
)

// A node of an earlier release would merge them without knowing which ones were released since.
func TestSavedLocksAreSentOnlyToPeersThatRestoreThem(t *testing.T) {
	t.Parallel()
	storage := savedStorage(t)
	for _, takesUp := range []bool{false, true} {
		h := newHost(t)
		h.storage = storage.copy()
		env := h.env()
		env.Cluster = clusterOf(peerAddr, selfAddr)
		other := startWithFakePeer(t, h, noLinks{}, env)
		other.events.Up(other)
		other.send(t, oplog.AppendControl(nil, controlMessage{
			Message: role.Message{Heartbeat: &role.Heartbeat{
				Role: role.Active, Generation: leaderGeneration, Active: peerAddr, Peers: []string{peerAddr, selfAddr},
			}},
			latecomerMessage: latecomerMessage{TakesUp: takesUp},
		}))
		sent := other.events.Pull(other, nil, 1<<20)
		if got := bytes.Contains(sent, []byte(`C{"Stored":`)); got != takesUp {
			t.Errorf("peer restores = %t, but locks sent = %t:\n%q", takesUp, got, sent)
		}
		if !h.storage.has("state") {
			t.Errorf("peer restores = %t: the state file was deleted before the node had a copy", takesUp)
		}
	}
}

func TestDecisionHistoryIsDroppedAtLimit(t *testing.T) {
	t.Parallel()
	n := NewNode()
	n.beginRemembering(1, 1)
	s := &n.shards[0]
	n.latecomers.count.Store(maxRemembered - 1)
	for _, key := range []string{"a", "a", "b"} {
		if !n.latecomers.remembers.Load() {
			t.Fatal("the history was dropped before the limit")
		}
		s.remember([]lockcore.Effect{{Kind: lockcore.Granted, Key: []byte(key), Token: 1}})
	}
	if n.latecomers.remembers.Load() {
		t.Error("the history is kept beyond the limit")
	}
	s.remember(nil)
	if s.decided != nil {
		t.Error("the dropped history still uses memory")
	}
}

// The history may come from an earlier process and lack later decisions.
func TestDecisionHistoryFromBrokenLinkIsDiscarded(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := startStandby(t, h, noLinks{})
	offer := oplog.AppendControl(nil, role.Message{Offer: &role.Offer{ID: 1, Generation: leaderGeneration}})
	decisions := oplog.AppendControl(nil, latecomerMessage{Decisions: &decisionsMessage{First: 1, Oldest: 1}})
	other.send(t, decisions)
	other.send(t, offer)
	if len(h.node.latecomers.inherited) != 1 {
		t.Error("the offer did not adopt the history")
	}
	other.send(t, decisions)
	other.events.Down(other, nil)
	other.lead(t, h)
	other.send(t, offer)
	if len(h.node.latecomers.inherited) != 0 {
		t.Error("the offer adopted the history from an earlier link")
	}
}
