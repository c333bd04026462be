package clustertest

import (
	"bytes"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

func TestProcessDrainWaitsForAStandby(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{})
	active := cluster.Active()
	for _, node := range cluster.Others(active) {
		node.Stop()
	}
	callers := Call(t, active.Addr)
	drain := active.Command("lock", "drain", "--address", active.Admin(), "--wait", Timeout.String())
	var output bytes.Buffer
	drain.Stdout, drain.Stderr = &output, &output
	if err := drain.Start(); err != nil {
		t.Fatal(err)
	}
	for _, node := range cluster.Others(active) {
		node.Start()
	}
	if err := drain.Wait(); err != nil || !strings.HasSuffix(output.String(), " is active\n") {
		t.Fatalf("drain: got error %v and output %q, want the new active node", err, output.String())
	}
	if cluster.Active() == active {
		t.Error("the drained node is still active")
	}
	active.Run("lock", "drain", "--for", "2h")
	active.Run("lock", "drain") // It does not shorten the last one.
	cluster.Active().wantStatus("no failback for 1h")
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}
