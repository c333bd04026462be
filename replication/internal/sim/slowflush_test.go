package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// slowFlush exceeds the default failure timeout.
const slowFlush = 3 * time.Second

// acquire asks on a new connection. The result reports whether the grant has arrived.
func (o *operated) acquire(h *host, key string, lease time.Duration) (granted func() bool) {
	var done bool
	request := wire.Request{Op: wire.OpAcquire, Lease: lease, Wait: wire.Try, Key: []byte("jobs/" + key)}
	o.witness.ask(h, request, func(r *wire.Reply) { done = r.Kind == wire.KindGranted })
	return func() bool { return done }
}

// hangInSyncs keeps the syncs of a host from returning during a test. Its writes still end in the cache.
func (h *host) hangInSyncs() { h.disk.syncTime = time.Hour }

func TestLongLeasesOnSlowDisksCauseNoHandoffAndDelayNoShortLease(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		mode  string
		nodes int
	}{{"async", 1}, {"async", 2}, {"sync", 2}, {"async", 3}} {
		t.Run(fmt.Sprint(c.mode, c.nodes), func(t *testing.T) {
			o := quietClusterOf(t, c.mode, c.nodes)
			a, events := o.hosts[0], o.countEvents()
			for _, h := range o.hosts {
				h.disk.syncTime = slowFlush
			}

			// The first long lease also writes the manifest. The minutes include the probes of the storage.
			for round := range 4 {
				long := o.acquire(a, fmt.Sprint("long/", round), 10*time.Minute)
				for i := range 60 {
					short := o.acquire(a, fmt.Sprint("short/", round, "/", i), 30*time.Second)
					o.runFor(o.ft / 4)
					o.must(short(), "a short lease has waited in round %d, step %d", round, i)
					o.must(a.proc.node.Parts().State.Ready(), "the active node is not ready")
					o.must(i > 0 || !long(), "the long lease was granted before its flush")
				}
				o.must(long(), "the long lease of round %d was not granted", round)
			}
			o.must(events["handoff-started"] == 0 && events["flush-overdue"] > 0, "got the events %v, want a warning and no handoff", events)
		})
	}
}

func TestTakeoverAmongSlowDisksIsTheLast(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "async")
	for _, h := range o.hosts {
		h.disk.syncTime = slowFlush
	}
	events := o.countEvents()

	o.hosts[0].crash(false)
	o.runFor(3 * time.Minute)
	o.must(events["became-active"] == 1, "got %d takeovers, want 1", events["became-active"])
	o.awaitGrant(o.hosts[1])
}

func TestNodeWhoseFlushHangsHandsOffAsSoonAsItNotices(t *testing.T) {
	t.Parallel()
	for _, successorsSync := range []time.Duration{0, 400 * time.Millisecond} {
		o := quietClusterOf(t, "async", 2)
		a, b := o.hosts[0], o.hosts[1]
		a.hangInSyncs()
		b.disk.syncTime = successorsSync

		o.acquire(a, "long", 10*time.Minute)
		o.runFor(o.noticesHangWithin())
		o.must(b.proc.serving, "with syncs of %s, the standby has not taken over", successorsSync)
	}
}

func TestNodeWhoseDiskHangsHandsOffEvenToASlowOne(t *testing.T) {
	t.Parallel()
	o := quietClusterOf(t, "async", 2)
	a, b := o.hosts[0], o.hosts[1]
	a.setHanging(true)
	b.disk.syncTime = slowFlush

	o.acquire(a, "short", time.Minute)
	o.runFor(o.noticesHangWithin() + 4*slowFlush)
	o.must(b.proc.node.Status().Active == b.addr, "the standby has not taken over")
}

func TestNodeWithTheOnlySlowFlushesDoesNotGetTheRoleBackAgainAndAgain(t *testing.T) {
	t.Parallel()
	o := quietClusterOf(t, "async", 2)
	a, b := o.hosts[0], o.hosts[1]
	a.disk.syncTime = slowFlush
	events := o.countEvents()

	o.acquire(a, "long", 10*time.Minute)
	o.runFor(5 * time.Minute)
	o.must(events["became-active"] <= 3, "got %d takeovers, want at most one failback", events["became-active"])
	o.awaitGrant(b)
}

func TestSingleNodeReportsAnOverdueFlushAndStallsIfItNeverReturns(t *testing.T) {
	t.Parallel()
	o := quietClusterOf(t, "async", 1)
	a := o.hosts[0]
	a.hangInSyncs()

	o.acquire(a, "long", 10*time.Minute)
	o.runFor(o.noticesHangWithin())
	status := a.proc.node.Status().Journal
	o.must(status.Slow && !status.Stalled, "got the status %+v, want a slow disk", status)

	o.runFor(10 * o.ft)
	status = a.proc.node.Status().Journal
	o.must(status.Stalled && strings.Contains(status.Error, "does not answer"), "got the status %+v, want a stalled node", status)
	o.must(!a.proc.node.Parts().State.Ready(), "the node is ready")
}
