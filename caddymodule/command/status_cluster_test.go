//go:build unix

package command

import (
	"net/http"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/caddymodule/api"
)

func TestClusterAlert(t *testing.T) {
	t.Parallel()
	active := api.Peer{Address: "a", This: true, Role: "active", Synced: true}
	inSync := api.Peer{Role: "standby", Linked: true, Synced: true}
	catchingUp := api.Peer{Role: "standby", Linked: true}
	down, silent := api.Peer{}, api.Peer{Linked: true, Synced: true}
	const atRisk = "; locks can be lost if the active node crashes"
	for name, c := range map[string]struct {
		active string
		peers  []api.Peer
		want   string
	}{
		"single node":     {},
		"healthy":         {"a", []api.Peer{active, inSync, inSync}, ""},
		"one down":        {"a", []api.Peer{active, inSync, down}, "1 of 3 nodes is unreachable"},
		"none in sync":    {"a", []api.Peer{active, catchingUp, down}, "1 of 3 nodes is unreachable" + atRisk},
		"down and silent": {"a", []api.Peer{active, down, silent}, "2 of 3 nodes are unreachable" + atRisk},
		"no active node":  {"", []api.Peer{{This: true, Role: "starting"}, down}, "no active node; 1 of 2 nodes is unreachable"},
	} {
		if got := clusterAlert(&api.Status{Source: api.Source{Active: c.active}, Peers: c.peers}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTransitionalRolesHaveDisplayNames(t *testing.T) {
	t.Parallel()
	for role, want := range map[string]string{
		"candidate": "taking over", "handing": "handing off", "fenced": "stepping down",
		"checking": "resuming after a pause", "future": "future",
	} {
		wantParts(t, sourceText(&api.Source{Node: "a", Role: role}), "a is "+want)
		wantParts(t, eventText(&api.Event{RoleEvent: &api.RoleEvent{Role: role}}), "this node is "+want)
		wantParts(t, new(screen).table(peerRows(&api.Status{Peers: []api.Peer{{Role: role}}})...), want)
	}
}

func TestProcessStatusLeadsWithUnreachableNodes(t *testing.T) {
	s := newShell(t)
	admin, _ := adminEndpoint(t, http.StatusOK, `{"node": "a:1", "role": "active", "active": "a:1", "peers": [
		{"address": "a:1", "this": true, "role": "active", "synced": true},
		{"address": "b:1", "error": "dial tcp: connection refused"},
		{"address": "c:1"}]}`)
	out, _ := s.want(0, "status", "--address", admin)
	if want := "2 of 3 nodes are unreachable"; !strings.HasPrefix(out, want) {
		t.Errorf("got\n%swant it to start with %q", out, want)
	}
	wantParts(t, out, "\na:1 is active\n", "serving clients\n", "  unreachable\n", "\nb:1 is unreachable (dial tcp: connection refused)\n")
}
