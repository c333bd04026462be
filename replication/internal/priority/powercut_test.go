package priority_test

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// The doubt ends after 30 seconds, and the wait for the standby after a minute.
func TestAcquireWaitsForANodeThatReturnsAloneFromAPowerCut(t *testing.T) {
	t.Parallel()
	for name, begins := range map[string]time.Duration{"at the start": 0, "after the doubt's own wait": 40 * time.Second} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 2, func(o *replication.Options) {
				o.FailureTimeout = replication.DefaultOptions().FailureTimeout
			}))
			nodes[0].Caller().Acquire("30", "before")
			nodes[0].LosePower() // It must not see its standby go, or it would not wait for it.
			nodes[1].LosePower()

			nodes[0].Reboots++
			nodes[0].Start()
			started := time.Now()
			time.Sleep(begins)
			_, err := hosttest.NewLockClient(t, nodes).Acquire(t.Context(), "after", client.WithLease(time.Minute))
			if took := time.Since(started); err != nil || took < 59*time.Second {
				t.Errorf("got %v after %s, want a grant after a minute", err, took)
			}
		})
	}
}

// A standby has lost nothing itself, so it is not in doubt. It only waits for the node that has the locks.
func TestAcquireWaitsAtAStandbyThatBootsBeforeTheActiveNode(t *testing.T) {
	t.Parallel()
	for name, activeReturns := range map[string]bool{"20 seconds before": true, "alone": false} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 2, func(o *replication.Options) {
				o.FailureTimeout = replication.DefaultOptions().FailureTimeout
			}))
			nodes[0].Caller().Acquire("30", "before")
			time.Sleep(2 * time.Second) // Both nodes save whom they have met.
			for _, n := range nodes {
				n.LosePower()
				n.Reboots++
			}

			nodes[1].Start()
			locks, result := hosttest.NewLockClient(t, nodes), make(chan error)
			go func() {
				_, err := locks.Acquire(t.Context(), "after")
				result <- err
			}()
			time.Sleep(20 * time.Second)
			if activeReturns {
				nodes[0].Start()
			}
			if err := <-result; err != nil {
				t.Errorf("got %v, want a grant", err)
			}
		})
	}
}
