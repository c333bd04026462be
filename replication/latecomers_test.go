package replication

import (
	"bytes"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/role"
)

// A node of the release before would merge them without knowing who has given up.
func TestStoredLocksAreSentOnlyToANodeThatTakesThemUp(t *testing.T) {
	t.Parallel()
	storage := left(t)
	for _, takesUp := range []bool{false, true} {
		h := newHost(t)
		h.storage = storage.copy()
		env := h.env()
		env.Cluster = clusterOf(there, here)
		other := startBeside(t, h, noLinks{}, env)
		other.events.Up(other)
		other.says(t, oplog.AppendControl(nil, controlMessage{
			Message: role.Message{Heartbeat: &role.Heartbeat{
				Role: role.Active, Generation: reignThere, Active: there, Peers: []string{there, here},
			}},
			latecomerMessage: latecomerMessage{TakesUp: takesUp},
		}))
		sent := other.events.Pull(other, nil, 1<<20)
		if got := bytes.Contains(sent, []byte(`C{"Stored":`)); got != takesUp {
			t.Errorf("takes up: %t, the locks are sent: %t\n%q", takesUp, got, sent)
		}
		if !h.storage.has("state") {
			t.Errorf("takes up: %t, the state is void before the node has a copy", takesUp)
		}
	}
}

func TestPastALimitNothingIsRememberedForLatecomers(t *testing.T) {
	t.Parallel()
	n := NewNode()
	n.beginRemembering(1, 1)
	s := &n.shards[0]
	n.latecomers.count.Store(maxRemembered - 1)
	for _, key := range []string{"a", "a", "b"} {
		if !n.latecomers.remembers.Load() {
			t.Fatal("the limit is reached too early")
		}
		s.remember([]lockcore.Effect{{Kind: lockcore.Granted, Key: []byte(key), Token: 1}})
	}
	if n.latecomers.remembers.Load() {
		t.Error("the limit is passed")
	}
	s.remember(nil)
	if s.decided != nil {
		t.Error("what was remembered still takes memory")
	}
}

// They may be an earlier node's, and tell of less than has been decided since.
func TestDecisionsWhoseLinkBrokeAreNotThoseOfTheNextOffer(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := standbyOf(t, h, noLinks{})
	offer := oplog.AppendControl(nil, role.Message{Offer: &role.Offer{ID: 1, Generation: reignThere}})
	decisions := oplog.AppendControl(nil, latecomerMessage{Decisions: &decisionsMessage{First: 1, Oldest: 1}})
	other.says(t, decisions)
	other.says(t, offer)
	if len(h.node.latecomers.inherited) != 1 {
		t.Error("the decisions are not there with the offer")
	}
	other.says(t, decisions)
	other.events.Down(other, nil)
	other.leads(t, h)
	other.says(t, offer)
	if len(h.node.latecomers.inherited) != 0 {
		t.Error("decisions count that came over another link")
	}
}
