package replication_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
)

// The standby reports that it has no copy, and still takes over when the active node dies.
func TestStandbyDropsCopyThatExceedsMemory(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, nil)
	active, standby := nodes[0], nodes[1]
	active.options.FixedMaxKeys = true // Ignore the standby's memory, as earlier releases do.
	standby.options.Memory = 1 << 20
	active.start()
	standby.start()
	awaitSettled(t, active, standby)
	c := newLockClient(t, nodes)
	for i := range 3000 {
		if _, err := c.Acquire(t.Context(), fmt.Sprint(i, strings.Repeat("k", 1000)), client.WithLease(time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the standby drops its copy", func() bool {
		return standby.node.Memory().Locks == 0 && len(active.node.Status().Synced) == 0
	})
	for _, p := range standby.node.Status().Peers {
		if p.This && (p.Synced || !strings.Contains(p.Trouble, "not enough memory")) {
			t.Errorf("got standby status %+v, want out of sync for lack of memory", p)
		}
	}
	active.kill()
	eventually(t, "the standby serves", standby.node.Serving)
	if _, err := c.Acquire(context.Background(), "another key"); err != nil {
		t.Error(err)
	}
}

// Otherwise the stale file would be restored at the next start of the cluster.
func TestStateFileIsDeletedEvenIfCopyIsTooLarge(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, nil)
	active, returns := nodes[0], nodes[1]
	active.options.FixedMaxKeys = true
	returns.options.Memory = 1 << 20
	active.start()
	returns.start()
	awaitSettled(t, active, returns)
	c := newLockClient(t, nodes)
	acquire := func(key string) {
		t.Helper()
		if _, err := c.Acquire(t.Context(), key, client.WithLease(time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	acquire("stored")
	active.stop()
	returns.stop()
	active.start()
	for i := range 3000 {
		acquire(fmt.Sprint(i, strings.Repeat("k", 1000)))
	}
	returns.start()
	eventually(t, "the state file is deleted", func() bool {
		_, there := returns.storage.values.Load("state")
		return !there
	})
}

func TestStandbyAnnouncesNewMemoryLimit(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, nil)
	active, standby := nodes[0], nodes[1]
	standby.options.Memory = 1 << 20
	active.start()
	standby.start()
	awaitSettled(t, active, standby)
	for _, more := range []int64{2 << 20, 0} {
		if got := active.node.Memory().Standbys; got != standby.options.Memory {
			t.Errorf("got a standby limit of %d bytes, want %d", got, standby.options.Memory)
		}
		standby.options.Memory = more
		standby.node.Reconfigure(standby.env())
		eventually(t, "the active node has the new limit", func() bool { return active.node.Memory().Standbys == more })
	}
}
