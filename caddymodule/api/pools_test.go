package api

import (
	"net/http"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication/access"
)

func TestOperatorSeesOnlyPoolsOfVisibleKeysWithTheirPlaces(t *testing.T) {
	s := newServer(t)
	s.actAsOperator()
	s.acquire("own/0") // It is out of service, with both its places.
	for _, keys := range [][]string{{"own/0", "own/1", "own/2"}, {"others", "own/2"}} {
		if _, err := s.newClient().AcquireAny(t.Context(), keys, client.Limit(2)); err != nil {
			t.Fatal(err)
		}
	}

	var got adminapi.Pools
	s.request(http.MethodGet, "/lock/pools", &got)
	if len(got.Pools) != 1 {
		t.Fatalf("got %+v, want one pool", got)
	}
	if p := got.Pools[0]; p.Name != "own/{0..2}" || p.InUse != 3 || p.Places != 6 || len(p.Members[1].Holders) != 1 {
		t.Errorf("got %+v, want 3 of 6 places in use", p)
	}
}

func TestNameOfAPoolDoesNotRevealADeniedMember(t *testing.T) {
	v := view{operator: &access.Operator{Client: access.Client{
		Grants:  []access.Grant{{Right: access.Look, Prefix: true}},
		Denials: []access.Grant{{Right: access.Look, Key: "db/hr", Prefix: true}, {Right: access.Look, Key: "gpu/2"}},
	}}}
	for key, want := range map[string]bool{
		"db/{web,hr-pay}": false, "{web,db/hr}": false, "db/{hr}": false, "gpu/{0..3}": false,
		"db/{web,shop}": true, "gpu/{0..1}": true, "gpu/{3..0}": true, "gpu/{0..99999}": true, "{}": true, "}": true,
	} {
		if got := v.Includes([]byte(key)); got != want {
			t.Errorf("%s is visible: got %t, want %t", key, got, want)
		}
	}
}

func TestMembersOfAPoolAreSortedWhateverTheCallersOrder(t *testing.T) {
	s := newServer(t)
	if _, err := s.newClient().AcquireAny(t.Context(), []string{"b/0", "a/10", "a/9"}); err != nil {
		t.Fatal(err)
	}

	var got adminapi.Pools
	s.request(http.MethodGet, "/lock/pools", &got)
	for i, want := range []string{"a/9", "a/10", "b/0"} {
		if key := got.Pools[0].Members[i].Raw(); key != want {
			t.Errorf("member %d: got %s, want %s", i, key, want)
		}
	}
}
