package replication_test

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication"
)

func TestLossOfSyncReplicationIsLogged(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, func(o *replication.Options) { o.Sync = true })
	core, logs := observer.New(zap.InfoLevel)
	nodes[0].log = zap.New(core)
	said := func(sentence string) int { return logs.FilterMessageSnippet(sentence).Len() }
	for _, n := range nodes {
		n.start()
	}
	awaitSettled(t, nodes[0], nodes[1])
	if n := said("no standby is up to date"); n != 0 {
		t.Errorf("got %d warnings with a standby in sync, want 0", n)
	}
	nodes[1].kill()
	eventually(t, "the loss is logged", func() bool { return said("no standby is up to date") == 1 })
	nodes[1].start()
	eventually(t, "the recovery is logged", func() bool { return said("wait for a standby again") == 1 })
}
