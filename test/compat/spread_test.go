package compat

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
)

// withoutRanks is the last release whose servers cannot rank the replicas of a spread.
var withoutRanks = since("0.19")[0]

func TestSpreadAsksForAnUpgradeAndKeepsItsShareAfterARollback(t *testing.T) {
	t.Parallel()
	old := withoutRanks.program(t)
	cluster := clustertest.Start(t, clustertest.Config{Size: 1, Binaries: []string{old}})
	node := cluster.Nodes[0]
	switchTo := func(binary string) {
		node.Stop()
		node.Binary = binary
		node.Start()
	}

	var starts, missedRank atomic.Int32
	finish := make(chan struct{})
	work := func(ctx context.Context, _ string) error {
		starts.Add(1)
		select {
		case <-finish:
		case <-ctx.Done():
		}
		return nil
	}
	spread, err := election.NewSpread(clustertest.NewClient(t, node.Addr), "outbox", []string{"outbox/0", "outbox/1"},
		election.WithLease(time.Hour), election.WithInterval(20*time.Millisecond),
		election.WithErrorHandler(func(err error) {
			if strings.Contains(err.Error(), "no rank") {
				missedRank.Add(1)
			}
		}))
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), poll.Timeout)
	defer cancel()
	if err := spread.Run(ctx, work); !strings.Contains(err.Error(), "upgrade the servers") || starts.Load() > 0 {
		t.Fatalf("got %v after %d calls of the work, want only the advice to upgrade", err, starts.Load())
	}

	switchTo("")
	defer spread.Start(t.Context(), work)()
	poll.Until(t, "the replica works on both keys", func() bool { return starts.Load() == 2 })

	switchTo(old)
	poll.Until(t, "the replica has reported the missing rank", func() bool { return missedRank.Load() > 0 })
	finish <- struct{}{}
	poll.Until(t, "the replica has taken its key again", func() bool { return starts.Load() == 3 })
}
