package sim

import (
	"testing"

	"github.com/caddylock/caddylock/replication/access"
)

// rulesFor returns rules that allow everything, and differ by the name of a client.
func rulesFor(team string) *access.Rules {
	p := access.Policy{
		Grants:  []access.Grant{{Right: access.Acquire, Prefix: true}, {Right: access.Query, Prefix: true}},
		Clients: []access.Client{{Name: team}},
	}
	return p.Rules()
}

func TestElectionPrefersAVoterWithTheLastLeadersRules(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// teams has each node's rules. The first node leads, and crashes.
		teams  [3]string
		winner int
	}{
		"the second node has missed a change": {[3]string{"new", "old", "new"}, 2},
		"the last node has missed a change":   {[3]string{"new", "new", "old"}, 1},
		"only the leader has the change":      {[3]string{"new", "old", "old"}, 1},
		"all rules differ":                    {[3]string{"new", "old", "other"}, 1},
		"all rules are equal":                 {[3]string{"new", "new", "new"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(5) {
				w := settledQuorum(seed+1, 0) // Without locks the log rests, so the voters' logs are equal.
				o := &operated{world: w, t: t, ft: w.plan.options.FailureTimeout}
				leader, winner := o.hosts[0], o.hosts[c.winner]
				for i, h := range o.hosts {
					h.options.Access = rulesFor(c.teams[i])
					h.reconfigure()
				}
				o.runFor(o.ft)

				crashed := o.now
				leader.crash(false)
				o.await("a node is active", func() bool { return o.active() != nil })
				o.must(o.active() == winner, "%s is active, want %s", o.active().name, winner.name)
				o.must(o.now-crashed < o.ft/4, "the election has waited for a voter's turn: %v", o.now-crashed)
				finishScenario(t, w)
			}
		})
	}
}
