package clustertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// AwaitReplication waits until every running node has finished its switch to a replication mode,
// and the cluster is in sync.
func (c *Cluster) AwaitReplication(mode string) {
	c.tb.Helper()
	poll.UntilNil(c.tb, func() error {
		for _, n := range c.Running() {
			if err := n.checkReplication(mode); err != nil {
				return fmt.Errorf("%s: %w", n.Addr, err)
			}
		}
		return nil
	})
	c.AwaitInSync()
}

func (n *Node) checkReplication(mode string) error {
	answer, err := n.AdminRequest(time.Second, http.MethodGet, "/lock/status", "")
	if err != nil {
		return err
	}
	var status struct{ Replication, Switching string }
	if err := json.Unmarshal([]byte(answer), &status); err != nil {
		return err
	}
	if status.Replication != mode || status.Switching != "" {
		return fmt.Errorf("got %+v, want replication %s", status, mode)
	}
	return nil
}
