package quorum

import (
	"encoding/json"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// Add a new field here. Change nothing else, because nodes of earlier releases depend on these bytes.
func TestStatusEncodingIsStable(t *testing.T) {
	t.Parallel()
	got, err := json.Marshal(raftStatus{
		Cluster: 1, Node: 2, Term: 3, Leader: 4, LastIndex: 5, LastTerm: 6, Generation: 7, Failing: true, Memory: 8,
		Origin: oplog.Position{Generation: 9, Index: 10}, Founded: []uint64{2, 4}, Members: []uint64{2}, ListAgreed: true,
	})
	want := `{"Cluster":1,"Node":2,"Term":3,"Leader":4,"LastIndex":5,"LastTerm":6,"Generation":7,"Failing":true,"Memory":8,` +
		`"Origin":{"Generation":9,"Number":10},"Founded":[2,4],"Members":[2],"ListAgreed":true,"OtherRules":false}`
	if err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
