package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/role"
)

// fixedStatus is an idle node with a given status.
type fixedStatus struct {
	*replication.Node
	status replication.Status
}

func (n fixedStatus) Status() replication.Status { return n.status }

func TestStatusDescribesJournalAndQuorum(t *testing.T) {
	node := fixedStatus{replication.NewNode(), replication.Status{
		Journal:     replication.JournalStatus{Mode: "fsync", Bytes: 4096, Error: "disk full"},
		Replication: "quorum", Switching: "b:1 has another mode",
		Quorum: &replication.QuorumStatus{Term: 7, Voters: 3, Reachable: 1, Needed: 2, Trouble: "two are down"},
		Peers:  []replication.Peer{{Address: "a:1", Voter: true}},
	}}
	w := httptest.NewRecorder()
	New(Config{Node: func() (Node, error) { return node, nil }}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/status", http.NoBody))
	for _, want := range []string{
		`"journal":{"mode":"fsync","bytes":4096,"error":"disk full"}`, `"replication":"quorum","switching":"b:1 has another mode"`,
		`"quorum":{"term":"7","voters":3,"reachable":1,"needed":2,"majority":false,"error":"two are down"}`, `"voter":true`,
	} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("missing %s in %s", want, w.Body)
		}
	}
}

func TestRefusalOfAnActiveNodeNamesItsDisk(t *testing.T) {
	const disk, notActive = "this node cannot write its journal", "this node is not active"
	for _, c := range []struct {
		role    role.Role
		stalled bool
		want    string
	}{{role.Active, true, disk}, {role.Active, false, notActive}, {role.Standby, true, notActive}} {
		node := fixedStatus{replication.NewNode(), replication.Status{Role: c.role, Journal: replication.JournalStatus{Stalled: c.stalled}}}
		err := (&view{node: node}).conflict(replication.ErrNotActive)
		if !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, stalled %t: got %q, want %q", c.role, c.stalled, err, c.want)
		}
	}
}
