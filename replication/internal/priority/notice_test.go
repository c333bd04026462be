package priority_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/poll"
)

// Only a single node that gains peers names itself before it steps down. The clients of any other node would
// move to a node that does not serve.
func TestNodeWithANewAddressSendsNoNoticeBeforeItIsActiveAgain(t *testing.T) {
	t.Parallel()
	for size := 1; size <= 2; size++ {
		hosttest.BubbleRun(t, fmt.Sprint(size, " nodes"), func(t *testing.T) {
			nodes := hosttest.StartCluster(t, size, nil)
			for _, standby := range nodes[1:] {
				standby.Stop()
			}
			time.Sleep(time.Second)
			n := nodes[0]
			c := n.Caller()
			c.Send("H anna............ 1")
			c.ExpectLines("H lock/1 active ")

			n.Addr = "renamed.test:7301"
			n.Peers = append([]string{n.Addr}, n.Peers[1:]...)
			n.MustReload()
			poll.Until(t, "the node is active again", n.Node.Serving)
			time.Sleep(time.Second)
			c.ExpectLines("M " + n.Addr + " ")
			c.Send("P")
			c.ExpectLines("P")
		})
	}
}

func TestWaiterIsServedAfterItsNodeIsReloadedWithoutPeers(t *testing.T) {
	t.Parallel()
	for _, keepsAddress := range []bool{false, true} {
		hosttest.BubbleRun(t, fmt.Sprint("keeps its address: ", keepsAddress), func(t *testing.T) {
			nodes := hosttest.StartCluster(t, 2, nil)
			n, locks := nodes[0], hosttest.NewLockClient(t, nodes)
			held, err := locks.Acquire(t.Context(), "k", client.WithLease(time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			granted := make(chan error, 1)
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				_, err := locks.Acquire(ctx, "k")
				granted <- err
			}()
			nodes[1].Stop()
			time.Sleep(time.Second)

			single := n.Settings()
			single.Cluster.Peers = []string{n.Addr}
			if !keepsAddress {
				single.Cluster = config.Cluster{}
			}
			n.Node.Reconfigure(single)
			time.Sleep(time.Second)
			if err := errors.Join(held.Release(t.Context()), <-granted); err != nil {
				t.Error(err)
			}
		})
	}
}
