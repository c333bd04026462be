package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/health"
)

func TestStatusShowsJournalAndQuorum(t *testing.T) {
	t.Parallel()
	on, failing := adminapi.Journal{Mode: "on"}, adminapi.Journal{Mode: "on", Error: "disk full"}
	peers := []adminapi.Peer{{Address: "a", This: true, Role: "active", Voter: true}, {Address: "b", Linked: true, Role: "standby", Voter: true}, {Address: "c", Voter: true}}
	quorum := func(q adminapi.Quorum, peers ...adminapi.Peer) adminapi.Status {
		return adminapi.Status{Source: adminapi.Source{Active: "a"}, Journal: adminapi.Journal{Mode: "fsync"}, Replication: "quorum", Quorum: &q, Peers: peers}
	}
	waits := &adminapi.Doubt{Wait: 60}
	fromStandby := func(synced bool) []adminapi.Peer {
		return []adminapi.Peer{{Address: "a", Linked: true, Role: "active"}, {Address: "b", This: true, Role: "standby", Synced: synced}}
	}
	for name, c := range map[string]struct {
		status adminapi.Status
		want   []string
		not    string
	}{
		"earlier release":     {adminapi.Status{StorageError: "x"}, []string{"locks are lost if it is the last to stop. [storage-fails]\n  x\n"}, "journal"},
		"single node":         {adminapi.Status{Journal: on, Replication: "async"}, []string{"\njournal on\n"}, "cannot"},
		"failing journal":     {adminapi.Status{Journal: failing}, []string{"a crash would lose its locks. [journal-fails]\n  disk full"}, "storage-fails"},
		"failing storage":     {adminapi.Status{Journal: on, StorageError: "x"}, []string{"only the journal keeps the locks"}, "lost"},
		"failed disk":         {adminapi.Status{Journal: adminapi.Journal{Mode: "on", Error: "x", Stalled: true}, StorageError: "x"}, []string{"locks are lost if"}, "keeps"},
		"both fail":           {adminapi.Status{Journal: failing, StorageError: "x"}, []string{"reserved space if"}, "are lost"},
		"storage, no journal": {adminapi.Status{Journal: adminapi.Journal{Mode: "off"}, StorageError: "x"}, []string{"reserved space if"}, "are lost"},
		"pending switch": {
			adminapi.Status{Journal: on, Replication: "sync", Switching: "c is down", Peers: peers},
			[]string{"journal on, replication sync\n", "replication is still sync. [switch-pending]\n  c is down"}, "voter",
		},
		"active node that waits": {adminapi.Status{Doubt: waits, Peers: peers}, []string{"grants nothing\n"}, "serving"},
		"active node with a stalled disk": {
			adminapi.Status{Journal: adminapi.Journal{Mode: "on", Error: "x", Stalled: true}, Peers: peers}, []string{"grants nothing\n"}, "serving",
		},
		"standby of a node that waits": {adminapi.Status{Doubt: waits, Peers: fromStandby(true)}, []string{"grants nothing\n"}, "serving"},
		"standby with its own loss":    {adminapi.Status{Doubt: waits, Peers: fromStandby(false)}, []string{"serving clients"}, "grants nothing\n"},
		"no spare voter": {
			quorum(adminapi.Quorum{Voters: 3, Reachable: 2, Needed: 2, Majority: true}, peers...),
			[]string{"one more failure stops the service", "replication quorum: 2 of 3 voters reachable, 2 needed"}, "lost",
		},
		"lost majority": {
			quorum(adminapi.Quorum{Voters: 3, Reachable: 1, Needed: 2, Error: "b and c are down"}, peers...),
			[]string{"no majority, so this node grants no locks", "b and c are down\n  Bring", "caddylock recover --help"}, "one more",
		},
		"no node to catch up with": {
			adminapi.Status{Quorum: &adminapi.Quorum{Voters: 3, Reachable: 1, Needed: 2}, Peers: peers[1:]},
			[]string{"waiting for the quorum"}, "catching up",
		},
		"first start": {
			quorum(adminapi.Quorum{Needed: 3, Error: "the first start needs all nodes"}, peers...),
			[]string{"not in a quorum yet", "replication quorum\n", "the first start needs all nodes\n"}, "recover",
		},
		"joining node": {
			quorum(adminapi.Quorum{Needed: 3, Majority: true}, adminapi.Peer{Address: "a", Linked: true, Role: "active"}, adminapi.Peer{Address: "b", Linked: true, Role: "standby"}),
			[]string{"serving clients", "reachable"}, "voter",
		},
		"new node": {
			quorum(adminapi.Quorum{Voters: 3, Reachable: 3, Needed: 2, Majority: true, Error: "d is being added"}, adminapi.Peer{Address: "d", Linked: true, Role: "standby"}),
			[]string{"d is being added\n", "catching up, not a voter yet"}, "recover",
		},
	} {
		screen := &screen{program: "caddylock"}
		health.Judge(&c.status, nil, time.Now())
		text := screen.problems(c.status.Problems) + overview(&c.status) + screen.table(peerRows(&c.status)...)
		for _, want := range c.want {
			if !strings.Contains(text, want) || strings.Contains(text, c.not) {
				t.Errorf("%s: want %q without %q in\n%s", name, want, c.not, text)
			}
		}
	}
}
