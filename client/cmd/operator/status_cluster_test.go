package operator

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestTableHasVersionsAndJournalsIfTheyDiffer(t *testing.T) {
	t.Parallel()
	s := adminapi.Status{Version: "v1", Journal: adminapi.Journal{Mode: "on"}, Peers: []adminapi.Peer{{Version: "v1", Journal: "on"}, {}}}
	if text := new(screen).table(peerRows(&s)...); strings.Contains(text, "VERSION") {
		t.Errorf("got\n%s\nwant no column of equal versions", text)
	}

	s.Peers[1] = adminapi.Peer{Version: "v2", Journal: "off"}
	wantParts(t, new(screen).table(peerRows(&s)...), "JOURNAL  VERSION\n", "on       v1\n", "off      v2\n")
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
