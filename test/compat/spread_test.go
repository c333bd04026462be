//go:build unix

package compat

import (
	"context"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/replicas"
)

// Three replicas of the last release are replaced one by one, and then rolled back. In between, the two releases may
// count as separate groups, so only the end of each deploy must be even.
func TestRollingDeployOfASpreadServesEveryKey(t *testing.T) {
	t.Parallel()
	t.Run("earlier server", func(t *testing.T) { deploySpread(t, lastRelease.program(t)) })
	t.Run("current server", func(t *testing.T) { deploySpread(t, "") })
}

func deploySpread(t *testing.T, server string) {
	t.Parallel()
	earlierDriver := []string{lastRelease.program(t), "-test.run=^TestCompatDriver$"}
	node := clustertest.Start(t, singleNode(server)).Nodes[0]
	// No lease ends during the test, so every key must be handed over.
	group := &replicas.Group{Name: "outbox", Addrs: []string{node.Addr}, Keys: 16, Lease: time.Hour, Interval: 50 * time.Millisecond}
	defer group.Close()

	await := func(step string, state func(context.Context) (replicas.Change, error)) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), poll.Timeout)
		defer cancel()
		if _, err := state(ctx); err != nil {
			t.Fatalf("%s: %v", step, err)
		}
	}

	running := make([]*replicas.Replica, 3)
	for _, deploy := range []struct {
		name   string
		driver []string
	}{{"the first deploy", earlierDriver}, {"the upgrade", currentDriver}, {"the rollback", earlierDriver}} {
		for i, old := range running {
			r, err := group.Start("a replica of "+deploy.name, deploy.driver)
			if err != nil {
				t.Fatal(err)
			}
			r.Join()
			running[i] = r

			if old != nil {
				if err := old.Leave(); err != nil {
					t.Fatal(err)
				}
			}
			await("during "+deploy.name, group.AwaitServed)
		}
		await("after "+deploy.name, group.Settle)
	}
}
