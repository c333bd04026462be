package clustertest

import (
	"bytes"
	"strings"
	"syscall"
	"testing"
)

func TestProcessIsDrainedAsSoonAsAnotherCanTakeOver(t *testing.T) {
	cluster := Start(t, Config{})
	active := cluster.Active()
	for _, node := range cluster.Others(active) {
		node.Signal(syscall.SIGTERM)
		node.WantEnd()
	}
	callers := Call(t, active.Addr)
	drain := active.Command("lock", "drain", "--address", active.Admin(), "--wait", Patience.String())
	var says bytes.Buffer
	drain.Stdout, drain.Stderr = &says, &says
	if err := drain.Start(); err != nil {
		t.Fatal(err)
	}
	for _, node := range cluster.Others(active) {
		node.Start()
	}
	if err := drain.Wait(); err != nil || !strings.HasSuffix(says.String(), " is active\n") {
		t.Fatalf("%v: it says %q", err, says.String())
	}
	if cluster.Active() == active {
		t.Error("the node is active")
	}
	active.Run("lock", "drain") // has nothing to do any more
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}
