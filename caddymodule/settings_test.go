package caddymodule

import (
	"testing"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication"
)

func TestModesReachTheOptions(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]string{
		"max_lease 1h":                      "async on",
		"journal on\nreplication async":     "async on",
		"journal fsync":                     "async fsync",
		"journal off\nreplication sync":     "sync off",
		"replication quorum":                "quorum on",
		"journal fsync\nreplication quorum": "quorum fsync",
	} {
		app := adaptApp(t, lines)
		s, err := app.resolve(1000, zap.NewNop())
		must(t, err)
		if got := s.options.Replication() + " " + s.options.Journal.String(); got != want {
			t.Errorf("%q: got %s, want %s", lines, got, want)
		}
	}
}

// While the old and the new configuration both run, the node keeps the old membership.
func TestQuorumModeWaitsForTheMembership(t *testing.T) {
	t.Parallel()
	single := &App{settings: settings{log: zap.NewNop(), options: replication.Options{Journal: replication.JournalOff}}}
	member := &App{settings: settings{
		log: zap.NewNop(), options: replication.Options{Quorum: true},
		cluster: replication.Cluster{Advertise: "a:1", Peers: []string{"a:1", "b:1", "c:1"}},
	}}
	for _, apps := range [][]*App{{single, member}, {member, single}} {
		got, want := new(host).nodeSettings(apps), &apps[0].settings
		if got.Options.Quorum != want.options.Quorum || got.Options.Journal != want.options.Journal || len(got.Cluster.Peers) != len(want.cluster.Peers) {
			t.Errorf("from the peers %q: got %s with journal %s and the peers %q", want.cluster.Peers, got.Options.Replication(), got.Options.Journal, got.Cluster.Peers)
		}
	}
}
