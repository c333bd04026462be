package operator

import (
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestClusterAlert(t *testing.T) {
	t.Parallel()
	active := adminapi.Peer{Address: "a", This: true, Role: "active", Synced: true}
	inSync := adminapi.Peer{Role: "standby", Linked: true, Synced: true}
	catchingUp := adminapi.Peer{Role: "standby", Linked: true}
	down, silent := adminapi.Peer{}, adminapi.Peer{Linked: true, Synced: true}
	const atRisk = "; locks can be lost if the active node crashes"
	for name, c := range map[string]struct {
		active string
		peers  []adminapi.Peer
		want   string
	}{
		"single node":     {},
		"healthy":         {"a", []adminapi.Peer{active, inSync, inSync}, ""},
		"one down":        {"a", []adminapi.Peer{active, inSync, down}, "1 of 3 nodes is unreachable"},
		"none in sync":    {"a", []adminapi.Peer{active, catchingUp, down}, "1 of 3 nodes is unreachable" + atRisk},
		"down and silent": {"a", []adminapi.Peer{active, down, silent}, "2 of 3 nodes are unreachable" + atRisk},
		"no active node":  {"", []adminapi.Peer{{This: true, Role: "starting"}, down}, "no active node; 1 of 2 nodes is unreachable"},
	} {
		if got := clusterAlert(&adminapi.Status{Source: adminapi.Source{Active: c.active}, Peers: c.peers}); got != c.want {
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
		wantParts(t, sourceText(&adminapi.Source{Node: "a", Role: role}), "a is "+want)
		wantParts(t, eventText(&adminapi.Event{RoleEvent: &adminapi.RoleEvent{Role: role}}), "this node is "+want)
		wantParts(t, new(screen).table(peerRows(&adminapi.Status{Peers: []adminapi.Peer{{Role: role}}})...), want)
	}
}
