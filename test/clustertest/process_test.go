package clustertest

import (
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

// wantNoFailure checks that no call failed. Locks may have been lost.
func (r Report) wantNoFailure(t *testing.T) {
	t.Helper()
	if len(r.Failed) > 0 {
		t.Errorf("%d calls failed, the first: %v", len(r.Failed), r.Failed[0])
	}
}

// wantFlawless checks that the report is empty.
func (r Report) wantFlawless(t *testing.T) {
	t.Helper()
	r.wantNoFailure(t)
	if len(r.Lost) > 0 {
		t.Errorf("%d locks were lost, the first: %v", len(r.Lost), r.Lost[0])
	}
	if r.Overlaps > 0 || r.Stale > 0 {
		t.Errorf("got %d grants of held keys and %d stale writes, want none", r.Overlaps, r.Stale)
	}
}

func TestProcessFailoverAfterKill(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{})
	callers := Call(t, cluster.Addrs()...)
	cluster.Active().Kill()
	callers.AwaitGrants()
	cluster.AwaitInSync()
	callers.Stop().wantNoFailure(t)
}

func TestProcessSyncFailoverLosesNoGrant(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Options: "replication sync"})
	callers := Call(t, cluster.Addrs()...)
	cluster.Active().Kill()
	callers.AwaitGrants()
	cluster.AwaitInSync()
	callers.Stop().wantFlawless(t)
}

func TestProcessesRestartOneAfterTheOther(t *testing.T) {
	effort.SkipUnlessFull(t, "keeps a cluster busy for seconds")
	t.Parallel()
	cluster := Start(t, Config{Options: "failback_delay 500ms"})
	callers := Call(t, cluster.Addrs()...)
	for _, node := range cluster.Nodes {
		node.Stop()
		callers.AwaitGrants()
		node.Start()
		cluster.AwaitInSync()
		callers.AwaitGrants()
	}
	cluster.AwaitActive(cluster.Nodes[0])
	callers.Stop().wantFlawless(t)
}

func TestProcessIsStoppedByCaddyStop(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{})
	callers := Call(t, cluster.Addrs()...)
	active := cluster.Active()
	active.Run("stop")
	active.AwaitExit()
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}

func TestProcessHandsOffWhenAReloadRemovesTheLocks(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{})
	callers := Call(t, cluster.Addrs()...)
	active := cluster.Active()
	active.Write(cluster.caddyfile(active, ""))
	active.Reload()
	callers.AwaitGrants()
	if !active.Running() {
		t.Error("the process has exited")
	}
	callers.Stop().wantFlawless(t)
}

func TestProcessesRemoveAndAddAPeer(t *testing.T) {
	effort.SkipUnlessFull(t, "restarts or reloads many processes")
	t.Parallel()
	cluster := Start(t, Config{})
	callers := Call(t, cluster.Addrs()...)
	last := cluster.Nodes[2]
	reload := func(peers ...string) {
		for _, node := range cluster.Others(last) {
			node.Write(cluster.Config(node, peers...))
			node.Reload()
		}
		callers.AwaitGrants()
	}
	reload(cluster.Addrs()[:2]...)
	last.Stop()
	reload(cluster.Addrs()...)
	last.Start()
	cluster.AwaitInSync()
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}
