package priority_test

import (
	"fmt"
	"testing"
	"time"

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
			if size > 1 {
				c.ExpectLines("M " + n.Addr + " ")
			}
			c.Send("P")
			c.ExpectLines("P")
		})
	}
}
