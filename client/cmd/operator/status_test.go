package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/health"
)

func TestStatusShowsWaitersAndCapacity(t *testing.T) {
	for want, s := range map[string]adminapi.Status{
		"0 keys are held, waiters known only to the active node": {WaitingIsLeast: true},
		"0 keys are held, at least 2 waiters":                    {WaitingIsLeast: true, Waiting: 2},
		"0 keys are held, 0 waiters":                             {},
		"capacity: about 5 keys, limited by a standby's memory":  {Limits: adminapi.Limits{Keys: 5, KeysLimitedBy: "memory of a standby"}},
		"0 of 9 MB used, based on the machine's memory":          {Limits: adminapi.Limits{Keys: 5, KeysLimitedBy: "memory", Memory: 9e6, MemoryFrom: "machine"}},
	} {
		if text := overview(&s); !strings.Contains(text, want) {
			t.Errorf("got %q, want %q", text, want)
		}
	}
	if text := describe(&adminapi.Lock{}, true); !strings.Contains(text, "waiters   only the active node knows") {
		t.Errorf("got %q, want an unknown number of waiters", text)
	}
}

func TestCheckTellsAnOutageFromOtherFaults(t *testing.T) {
	t.Parallel()
	single, standby := adminapi.Source{Role: "active"}, adminapi.Source{Role: "standby", Active: "a"}
	a := adminapi.Peer{Address: "a", Linked: true, Role: "active"}
	b := adminapi.Peer{Address: "b", This: true, Role: "standby", Synced: true}
	for name, c := range map[string]struct {
		status adminapi.Status
		want   int
	}{
		"healthy cluster":  {adminapi.Status{Source: standby, Peers: []adminapi.Peer{a, b}}, 0},
		"failing job":      {adminapi.Status{Source: single, Monitored: []adminapi.MonitoredKey{{Failing: true, Overdue: true}}}, 0},
		"only a note":      {adminapi.Status{Source: single, Recent: adminapi.Incidents{Denied: 1}}, 0},
		"standby down":     {adminapi.Status{Source: standby, Peers: []adminapi.Peer{a, b, {Address: "c"}}}, 1},
		"grants in doubt":  {adminapi.Status{Source: single, Doubt: &adminapi.Doubt{}}, 1},
		"waits in doubt":   {adminapi.Status{Source: single, Doubt: &adminapi.Doubt{Wait: 1}}, 69},
		"active node down": {adminapi.Status{Source: standby, Peers: []adminapi.Peer{{Address: "a"}, b}}, 69},
		"no majority":      {adminapi.Status{Source: standby, Quorum: &adminapi.Quorum{Voters: 5}, Peers: []adminapi.Peer{a, b}}, 69},
		"still starting":   {adminapi.Status{}, 69},
	} {
		health.Judge(&c.status, nil, time.Now())
		if err := checkHealth(&c.status); cli.ExitCode(err) != c.want {
			t.Errorf("%s: got %v with exit code %d, want %d", name, err, cli.ExitCode(err), c.want)
		}
	}
}
