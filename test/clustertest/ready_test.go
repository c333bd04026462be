package clustertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

func TestProcessEmptyNodeIsReadyOnlyInSync(t *testing.T) {
	effort.SkipUnlessFull(t, "runs alone, and waits for the timeouts of real processes")
	for _, mode := range []string{"sync", "quorum"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			cluster := Start(t, Config{Options: "failback_delay 1h\nreplication " + mode})
			mustHold(t, "held", cluster.Addrs()...)
			for _, n := range cluster.Nodes {
				n.awaitReady()
			}
			n := cluster.Others(cluster.Active())[0]
			n.Kill()
			if err := os.RemoveAll(n.DataDir()); err != nil {
				t.Fatal(err)
			}
			n.Start()
			n.awaitReady()
			answer, err := n.AdminRequest(Timeout, http.MethodGet, "/lock/status", "")
			var status adminapi.Status
			if err != nil || json.Unmarshal([]byte(answer), &status) != nil {
				t.Fatalf("got the status %q and the error %v", answer, err)
			}
			for _, p := range status.Peers {
				if p.This && (status.Held != 1 || !p.Synced || p.Voter != (mode == "quorum")) {
					t.Errorf("a ready node has %d locks and the status %+v", status.Held, p)
				}
			}
			if out, err := n.Command("lock", "ping", "--ready", "--addr", n.Addr).CombinedOutput(); err != nil {
				t.Errorf("ping --ready: %v\n%s", err, out)
			}
		})
	}
}

// awaitReady waits until the node says that it is ready. The question is cheap, so it is repeated
// often enough to notice an answer that comes too early.
func (n *Node) awaitReady() {
	n.tb.Helper()
	poll.UntilNil(n.tb, func() error {
		if reply, err := n.ask(Timeout, "K 0 ready -"); reply != "P" {
			return fmt.Errorf("%s is not ready: got %q and the error %v", n.Addr, reply, err)
		}
		return nil
	})
}
