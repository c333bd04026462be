package replication_test

// These tests have a plain waiter at an active node whose standby has fallen silent. The node cannot tell whether
// the holder has died, or renews its lease at the standby.

import (
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
)

// probedConn is a node's end of a connection that tells the age of keepalive's last answer, as on Linux.
type probedConn struct {
	net.Conn
	mu         sync.Mutex
	answeredAt time.Time
	isCut      bool
}

func (c *probedConn) SinceAck() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.answeredAt)
}

// setCut says whether the probes get lost from now on.
func (c *probedConn) setCut(isCut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isCut = isCut
}

func (c *probedConn) probe() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isCut {
		c.answeredAt = time.Now()
	}
}

// acquireProbed queues a waiter for "k" at the first node, which probes it every 15 seconds from now on.
func (d *defaultNodes) acquireProbed() (*plainClient, *probedConn) {
	host := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	near, far := session.NewPipe(host, host)
	conn := &probedConn{Conn: far, answeredAt: time.Now()}
	go func() {
		for probes := time.Tick(15 * time.Second); ; {
			select {
			case <-probes:
				conn.probe()
			case <-d.t.Context().Done():
				return
			}
		}
	}()

	d.nodes[0].Serve(conn)
	return d.acquireOn(nodetest.NewCaller(d.t, near), 600, 0, "k"), conn
}

// renewAtSecondNode lets the standby take over, and renews the lock there.
func (c *plainClient) renewAtSecondNode() {
	c.cluster.t.Helper()
	time.Sleep(5 * time.Second)
	c.cluster.nodes[1].Caller().Expect("K "+c.token+" 600 k", "K "+c.token+" k")
}

// holdsAfterTheMerge ends the partition, and expects that the client still has its lock.
func (c *plainClient) holdsAfterTheMerge() {
	d := c.cluster
	d.t.Helper()
	d.cables.PlugIn()
	hosttest.AwaitSettled(d.t, d.nodes[0], d.nodes[1])
	d.nodes[0].Caller().Release(c.token, "k")
}

// A standby that has lost its power looks like one behind a partition, and may stay away for days.
func TestPlainWaitersAreServedWhileAStandbyIsUnreachable(t *testing.T) {
	withDefaultNodes(t, 2, func(_ *testing.T, d *defaultNodes) {
		holder := d.acquire(0, 600, 0, "k").isGranted()
		before := d.acquire(0, 30, 0, "k")
		d.cables.Unplug(d.nodes[1])
		before.waits(20 * time.Second)
		holder.release()
		before.isGranted()
		d.acquire(0, 30, 0, "k").waits(30 * time.Second).isGranted()
		d.acquire(0, 30, 20, "k").waits(20 * time.Second).timesOut()
	})
}

func TestPlainWaiterPostponesAnExpiryOnlyUntilKeepaliveVouchesForIt(t *testing.T) {
	withDefaultNodes(t, 2, func(_ *testing.T, d *defaultNodes) {
		d.acquire(0, 30, 0, "k").isGranted()
		waiter := d.acquire(0, 30, 0, "k")
		d.cables.Unplug(d.nodes[1])
		waiter.waits(160 * time.Second)
		time.Sleep(time.Second)
		waiter.isGranted()
	})
}

func TestPlainWaiterThatIsCutOffWithItsNodeEvictsNoHolder(t *testing.T) {
	withDefaultNodes(t, 2, func(_ *testing.T, d *defaultNodes) {
		holder := d.acquire(0, 30, 0, "k").isGranted()
		waiter := d.acquire(0, 600, 0, "k").waits(time.Second)
		d.cables.Unplug(d.nodes[0])
		holder.renewAtSecondNode()
		waiter.waits(145 * time.Second).HangUp() // as TCP keepalive does
		time.Sleep(20 * time.Second)
		holder.holdsAfterTheMerge()
	})
}

func TestPlainWaiterGetsAnExpiredKeySoonAfterItHasAnsweredAProbe(t *testing.T) {
	withDefaultNodes(t, 2, func(_ *testing.T, d *defaultNodes) {
		d.acquire(0, 10, 0, "k").isGranted()
		waiter, _ := d.acquireProbed()
		waiter.waits(time.Second)
		d.cables.Unplug(d.nodes[1])
		waiter.waits(19 * time.Second)
		time.Sleep(time.Second / 2)
		waiter.isGranted()
	})
}

// The waiter's last answer precedes the cut. A bound of client_timeout on the delay would evict this holder.
func TestPlainWaiterThatMissesItsProbesEvictsNoHolder(t *testing.T) {
	withDefaultNodes(t, 2, func(_ *testing.T, d *defaultNodes) {
		holder := d.acquire(0, 10, 0, "k").isGranted()
		waiter, conn := d.acquireProbed()
		waiter.waits(time.Second)
		conn.setCut(true)
		d.cables.Unplug(d.nodes[0])
		holder.renewAtSecondNode()
		waiter.waits(140 * time.Second)
		holder.holdsAfterTheMerge()
	})
}

// The network heals, and a probe gets through before the peers have linked. Trusting that answer at once would
// evict the holder.
func TestPlainWaiterThatAnswersJustBeforeTheMergeEvictsNoHolder(t *testing.T) {
	withDefaultNodes(t, 2, func(_ *testing.T, d *defaultNodes) {
		holder := d.acquire(0, 10, 0, "k").isGranted()
		waiter, conn := d.acquireProbed()
		waiter.waits(time.Second)
		conn.setCut(true)
		d.cables.Unplug(d.nodes[0])
		holder.renewAtSecondNode()
		waiter.waits(38 * time.Second)

		conn.setCut(false)
		waiter.waits(time.Second + 3*time.Second) // The next probe is due in a second.
		holder.holdsAfterTheMerge()
	})
}

func TestPlainWaiterThatIsCutOffLaterThanThePeerEvictsNoHolder(t *testing.T) {
	withDefaultNodes(t, 2, func(_ *testing.T, d *defaultNodes) {
		holder := d.acquire(0, 40, 0, "k").isGranted()
		waiter, conn := d.acquireProbed()
		waiter.waits(time.Second)
		d.cables.Unplug(d.nodes[0])
		holder.renewAtSecondNode()
		waiter.waits(10 * time.Second) // It answers one probe.

		conn.setCut(true)
		waiter.waits(time.Minute)
		holder.holdsAfterTheMerge()
	})
}

func TestRealKeepaliveVouchesForAPlainWaiter(t *testing.T) {
	effort.SkipUnlessFull(t, "waits 20 seconds for a real probe")
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells the age of keepalive's last answer")
	}
	t.Parallel()
	nodes := hosttest.NewJournaledCluster(t, 2, func(o *replication.Options) { *o = replication.DefaultOptions() })
	cables := hosttest.NewCables(nodes)
	hosttest.StartAll(t, nodes)

	holder, waiter := nodes[0].Caller(), nodes[0].Caller()
	token := holder.Acquire("3600", "k")
	began := time.Now()
	waiter.Send("A 30 0 k")
	waiter.Acquire("3600", "other") // The node has read the first acquire.
	cables.Unplug(nodes[1])
	nodes[1].Kill() // Unplug cannot close a socket that has moved to an event loop.
	// At this expiry, the acknowledgement of the last reply is too old to count.
	holder.Expect("K "+token+" 16 k", "K "+token+" k")

	waiter.Timeout = 150 * time.Second // Without the age, the grant takes 160.
	waiter.ReceiveGrant("k")
	if took := time.Since(began); took < 19*time.Second {
		t.Errorf("the grant came after %s, before an answer to a probe could count", took)
	}
}
