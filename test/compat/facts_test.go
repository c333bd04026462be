package compat

import (
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// The earlier node gets the lease in an entry, and returns it to the restarted current one.
func TestRollingFinalLeasePassesThroughAnEarlierNode(t *testing.T) {
	t.Parallel()
	eachMode(t, func(t *testing.T, mode string) {
		config := clustertest.Config{Size: 2, Binaries: []string{"", lastRelease.program(t)}, Options: "failback_delay 1h\nreplication " + mode}
		if mode == "quorum" {
			config.Size = 3
		}
		cluster := clustertest.Start(t, config)
		current, earlier := cluster.Nodes[0], cluster.Nodes[1]

		activate(t, cluster, current)
		c := nodetest.Dial(t, current.Addr)
		token := c.Acquire("3000", "job")
		c.Expect("K+final+colour=red "+token+" 600 job", "K "+token+" job")

		activate(t, cluster, earlier)
		cluster.Restart(current)
		activate(t, cluster, current)

		var lock struct {
			Token    string
			Finished bool
		}
		getJSON(t, current, "/lock/keys/job", &lock)
		if lock.Token != token || !lock.Finished {
			t.Errorf("got %+v, want the finished token %s", lock, token)
		}
	})
}
