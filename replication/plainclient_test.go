package replication_test

// These tests play the product's basic promises with the default settings, in virtual time. Their clients are
// plain: they know only A, R, T and M. The promises of the official clients are in test/conformance.

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// defaultNodes is a cluster in the order of its priorities, or a single node.
type defaultNodes struct {
	t      *testing.T
	nodes  []*hosttest.ClusterNode
	cables *hosttest.Cables
	// lastToken is the token of the latest grant to any client.
	lastToken uint64
}

func withDefaultNodes(t *testing.T, size int, test func(t *testing.T, d *defaultNodes)) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewJournaledCluster(t, size, func(o *replication.Options) { *o = replication.DefaultOptions() })
		d := &defaultNodes{t: t, nodes: nodes, cables: hosttest.NewCables(nodes)}
		if size == 1 {
			nodes[0].Peers = nil
			nodes[0].Start()
		} else {
			hosttest.StartAll(t, nodes)
		}
		time.Sleep(time.Second)
		test(t, d)
	})
}

// plainClient has one connection, which no fault of the cables affects, and uses one key.
type plainClient struct {
	*nodetest.Caller
	cluster *defaultNodes
	key     string
	token   string
}

// moment is the time in which nodes and clients react to one another.
const moment = 50 * time.Millisecond

// acquire sends an acquire to a node, and lets it arrive.
func (d *defaultNodes) acquire(node, lease, wait int, key string) *plainClient {
	return d.acquireOn(d.nodes[node].Caller(), lease, wait, key)
}

func (d *defaultNodes) acquireOn(caller *nodetest.Caller, lease, wait int, key string) *plainClient {
	c := &plainClient{Caller: caller, cluster: d, key: key}
	c.Timeout = moment
	c.Send(fmt.Sprintf("A %d %d %s", lease, wait, key))
	time.Sleep(time.Microsecond)
	return c
}

// isGranted expects a grant at once, with a greater token than all before.
func (c *plainClient) isGranted() *plainClient {
	d := c.cluster
	d.t.Helper()
	c.token = c.ReceiveGrant(c.key)
	token := nodetest.ParseToken(d.t, c.token)
	if token <= d.lastToken {
		d.t.Errorf("got token %d after %d", token, d.lastToken)
	}
	d.lastToken = token
	return c
}

// waits expects an open and silent connection until just before the time has passed.
func (c *plainClient) waits(span time.Duration) *plainClient {
	c.cluster.t.Helper()
	c.Timeout = span - moment/2
	if line, err := c.TryReceive(); !errors.Is(err, os.ErrDeadlineExceeded) {
		c.cluster.t.Fatalf("got %q and error %v, want no reply for %v", line, err, span)
	}
	c.Timeout = moment
	return c
}

func (c *plainClient) timesOut() {
	c.cluster.t.Helper()
	c.ExpectLines("T " + c.key)
}

func (c *plainClient) isSentTo(node int) {
	d := c.cluster
	d.t.Helper()
	if got, want := c.ReceiveReply(), "M "+d.nodes[node].Addr+" A "+c.key; got != want {
		d.t.Errorf("got %q, want %q", got, want)
	}
}

func (c *plainClient) release() {
	c.cluster.t.Helper()
	c.Release(c.token, c.key)
}

func TestPlainClientGetsAFreeOrExpiredKeyAtOnceForItsLease(t *testing.T) {
	withDefaultNodes(t, 1, func(_ *testing.T, d *defaultNodes) {
		d.acquire(0, 30, 0, "k").isGranted()
		d.acquire(0, 30, 0, "other").isGranted()
		time.Sleep(30 * time.Second)
		d.acquire(0, 40, 0, "k").isGranted()
		d.acquire(0, 30, 0, "k").waits(40 * time.Second).isGranted()
	})
}

func TestPlainWaitersGetAReleasedKeyInOrderWithoutAContest(t *testing.T) {
	withDefaultNodes(t, 1, func(_ *testing.T, d *defaultNodes) {
		holder := d.acquire(0, 90, 0, "k").isGranted()
		queue := []*plainClient{d.acquire(0, 90, 0, "k"), d.acquire(0, 90, 600, "k"), d.acquire(0, 90, 0, "k")}
		for _, next := range queue {
			next.waits(time.Minute)
			holder.Send("R "+holder.token+" k", "A 90 0 k")
			holder = next.isGranted()
		}
	})
}

func TestPlainWaiterGetsTheKeyOfADeadHolderWhenItsLeaseEnds(t *testing.T) {
	withDefaultNodes(t, 1, func(_ *testing.T, d *defaultNodes) {
		d.acquire(0, 3600, 0, "k").isGranted().HangUp()
		d.acquire(0, 30, 0, "k").waits(time.Hour).isGranted()
	})
}

func TestPlainWaiterTimesOutAndIsNeverGranted(t *testing.T) {
	withDefaultNodes(t, 1, func(_ *testing.T, d *defaultNodes) {
		holder := d.acquire(0, 600, 0, "k").isGranted()
		late := d.acquire(0, 600, 120, "k")
		late.waits(2 * time.Minute).timesOut()
		holder.release()
		d.acquire(0, 30, 0, "k").isGranted()
		late.waits(time.Minute)
	})
}

func TestPlainClientMatchesPipelinedRepliesByOpAndKey(t *testing.T) {
	withDefaultNodes(t, 1, func(_ *testing.T, d *defaultNodes) {
		d.acquire(0, 30, 0, "k").isGranted()
		c := d.acquire(0, 40, 0, "k")
		c.Send("A 50 0 k", "A 30 0 free")
		c.ReceiveGrant("free")
		c.waits(30 * time.Second).isGranted()
		c.waits(40 * time.Second).isGranted()
	})
}

func TestPlainHolderKeepsItsLockThroughTheRestartOfASingleNode(t *testing.T) {
	withDefaultNodes(t, 1, func(_ *testing.T, d *defaultNodes) {
		holder := d.acquire(0, 600, 0, "k").isGranted()
		interrupted := d.acquire(0, 30, 0, "k")
		d.nodes[0].Stop()
		interrupted.ExpectClosed()
		d.nodes[0].Start()

		waiter := d.acquire(0, 30, 0, "k").waits(time.Minute)
		d.nodes[0].Caller().Release(holder.token, "k")
		waiter.isGranted()
	})
}

func TestPlainClientIsServedByTheFirstLiveNodeDownToTheLast(t *testing.T) {
	for size := 2; size <= 5; size++ {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			withDefaultNodes(t, size, func(_ *testing.T, d *defaultNodes) {
				d.acquire(0, 600, 0, "held").isGranted()
				for active, n := range d.nodes {
					for standby := active + 1; standby < size; standby++ {
						d.acquire(standby, 600, 0, "k").isSentTo(active)
					}
					d.acquire(active, 600, 0, "k").isGranted().release()
					d.acquire(active, 30, 1, "held").waits(time.Second).timesOut()
					n.Kill()
					time.Sleep(time.Second)
				}
			})
		})
	}
}

func TestPlainClientIsServedAfterAllNodesButOneFailAtOnce(t *testing.T) {
	for size := 2; size <= 4; size++ {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			withDefaultNodes(t, size, func(_ *testing.T, d *defaultNodes) {
				holder := d.acquire(0, 600, 0, "k").isGranted()
				time.Sleep(moment)
				last := size - 1
				for _, n := range d.nodes[:last] {
					n.Kill()
				}
				time.Sleep(time.Second)

				waiter := d.acquire(last, 30, 0, "k").waits(20 * time.Second)
				d.nodes[last].Caller().Release(holder.token, "k")
				waiter.isGranted()
			})
		})
	}
}

func TestPlainWaiterFollowsAHandoffAndTheFailback(t *testing.T) {
	withDefaultNodes(t, 2, func(t *testing.T, d *defaultNodes) {
		holder := d.acquire(0, 600, 0, "k").isGranted()
		waiter := d.acquire(0, 30, 0, "k").waits(20 * time.Second)
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			d.nodes[0].Stop()
		}()
		waiter.isSentTo(1)
		if !d.nodes[1].Node.Serving() {
			t.Error("the client was redirected before the successor was active")
		}
		<-stopped

		d.acquire(1, 30, 0, "other").isGranted()
		waiter = d.acquire(1, 30, 0, "k").waits(20 * time.Second)
		d.nodes[0].Start()
		hosttest.AwaitSettled(t, d.nodes[0], d.nodes[1])
		waiter.isSentTo(0)
		waiter = d.acquire(0, 30, 0, "k").waits(20 * time.Second)
		d.nodes[0].Caller().Release(holder.token, "k")
		waiter.isGranted()
	})
}

func TestPlainClientsOfAPartitionGetOrderedTokensAndReturnToTheFirstNode(t *testing.T) {
	withDefaultNodes(t, 2, func(t *testing.T, d *defaultNodes) {
		d.cables.Unplug(d.nodes[1])
		time.Sleep(5 * time.Second)
		d.acquire(0, 600, 0, "k").isGranted()
		later := d.acquire(1, 600, 0, "k").isGranted()
		waiter := d.acquire(1, 30, 0, "k").waits(20 * time.Second)

		d.cables.PlugIn()
		hosttest.AwaitSettled(t, d.nodes[0], d.nodes[1])
		waiter.isSentTo(0)
		d.nodes[0].Caller().Release(later.token, "k")
		d.acquire(0, 30, 0, "k").isGranted()
	})
}
