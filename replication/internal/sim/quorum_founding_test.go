package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/copies"
)

func TestFoundingMergesLocksThatOnlyAnotherNodeHad(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a := o.hosts[0]
	o.setMode(false, o.hosts...)
	o.settle("after the switch")

	o.quorum.unsafe = true
	o.injectNetworkFault(&fault{kind: faultIsolatePeers, duration: 5 * o.ft, variant: 1}, a, nil)
	o.hold(a)
	a.crash(false)
	o.runFor(5 * o.ft)

	o.setMode(true, o.hosts...)
	a.boot()
	o.settle("after the founding")
	for _, h := range o.hosts {
		o.must(h.proc.node.Status().Doubt == nil, "%s is in doubt", h.name)
	}
	o.wantAllLocksAt(a)
}

func TestLocksOfEndedQuorumDoNotVanishSilently(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a, c := o.hosts[0], o.hosts[2]
	o.hold(a)

	// c serves beside the quorum, in a later generation.
	o.quorum.unsafe = true
	c.crash(false)
	c.disk.wipe()
	o.injectNetworkFault(&fault{kind: faultIsolatePeers, duration: 10 * o.ft, variant: 1}, c, nil)
	o.runFor(5 * o.ft)
	o.setMode(false, o.hosts...)
	c.boot()
	o.await("the node outside the quorum serves", func() bool { return c.proc.serving })

	o.runFor(15 * o.ft)
	o.settle("after the quorum has ended")
	if o.active().proc.node.Status().Doubt == nil {
		o.wantAllLocksAt(o.active())
	}
}

func TestDoubtAboutAbsentPeerEndsWhenAllPeersFoundQuorum(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a, b, c := o.hosts[0], o.hosts[1], o.hosts[2]
	o.setMode(false, o.hosts...)
	o.settle("after the switch")
	o.runFor(5 * o.ft)

	for _, h := range o.hosts {
		h.crash(false)
	}
	a.boot()
	b.boot()
	o.runFor(copies.LongestWait(o.ft))
	o.wantAllLocksAt(a)
	o.runFor(o.ft)
	doubt := a.proc.node.Status().Doubt
	o.must(doubt != nil && strings.Contains(doubt.Cause, "not yet compared with "+c.addr), "the doubt is %+v", doubt)

	// c starts with the new mode, so it never joins a as a standby.
	o.setMode(true, o.hosts...)
	c.boot()
	o.settle("after the founding")
	o.runFor(5 * o.ft)
	for _, h := range o.hosts {
		status := h.proc.node.Status()
		o.must(status.Replication == "quorum", "%s runs replication %s", h.name, status.Replication)
		o.must(status.Doubt == nil, "%s is still in doubt: %+v", h.name, status.Doubt)
	}
	o.finish()
}

func TestFounderThatKnowsOfLaterLocksReportsTheirLoss(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a, b := o.hosts[0], o.hosts[1]
	o.setMode(false, o.hosts...)
	o.settle("after the switch")
	o.hold(a)
	o.runFor(5 * o.ft)

	o.quorum.unsafe = true
	a.crash(false)
	o.runFor(5 * o.ft)
	o.hold(b)
	a.boot()
	o.runFor(2 * time.Millisecond) // a has noted the generation of b, and still has its own journal.
	for _, h := range o.hosts {
		h.crash(false)
	}
	b.disk.wipe()

	o.setMode(true, o.hosts...)
	for _, h := range o.hosts {
		h.boot()
	}
	o.runFor(10 * o.ft)
	doubt := a.proc.node.Status().Doubt
	o.must(doubt != nil && strings.Contains(doubt.Cause, "with an older copy"), "the doubt is %+v", doubt)
}

func TestFounderReportsLossThatOnlyItsPeerKnowsOf(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(o *operated, a, c *host){
		"an older copy": func(*operated, *host, *host) {},
		"no copy":       func(_ *operated, a, _ *host) { a.disk.wipe() },
		"the peer restarts before the founding": func(o *operated, _, c *host) {
			c.boot()
			o.runFor(5 * o.ft)
			c.crash(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOperated(t, 1, 3, 0)
			a, c := o.hosts[0], o.hosts[2]
			o.loseLocksThatOnlyLastNodeKnowsOf()

			o.setMode(true, o.hosts...)
			fault(o, a, c)
			for _, h := range o.hosts {
				h.boot()
			}
			o.runFor(10 * o.ft)
			o.must(a.proc.serving, "a does not serve")
			o.must(a.proc.node.Status().Doubt != nil, "the founder reports no loss")
		})
	}
}

func TestSurvivorsOfAFoundingServeAgainInTheirOldMode(t *testing.T) {
	t.Parallel()
	for victim := range 3 {
		o := newOperated(t, 1, 3, 0)
		for _, h := range o.hosts {
			h.options.Sync = true
		}
		o.setMode(false, o.hosts...)
		o.settle("after the switch")
		o.runFor(5 * o.ft)

		o.setMode(true, o.hosts...)
		for end := o.now + o.ft; o.active() != nil; o.runFor(10 * time.Microsecond) {
			o.must(o.now < end, "the switch does not begin")
		}
		o.hosts[victim].crash(false)
		others := slices.Delete(slices.Clone(o.hosts), victim, victim+1)
		if victim != 0 { // If the active node dies this early, a standby can still take over.
			o.wantNoService(others...)
		}

		o.setMode(false, others...)
		o.wantAllLocksAt(others[0])
		o.hold(others[0])
	}
}

func TestKnownLossOutlastsRestartAndAbandonedFounding(t *testing.T) {
	t.Parallel()
	o := newOperated(t, 1, 3, 0)
	a, b, c := o.hosts[0], o.hosts[1], o.hosts[2]
	o.loseLocksThatOnlyLastNodeKnowsOf()

	o.setMode(true, o.hosts...)
	c.boot()
	o.runFor(5 * o.ft)
	c.crash(false)

	o.setMode(false, o.hosts...)
	c.boot()
	a.boot()
	b.boot()
	o.runFor(40 * o.ft)
	o.must(a.proc.node.Status().Doubt != nil, "the cluster reports no loss")
}

// loseLocksThatOnlyLastNodeKnowsOf ends all three nodes. The first has an older copy, the second has taken
// over and lost its disk, and the third has followed it.
func (o *operated) loseLocksThatOnlyLastNodeKnowsOf() {
	a, b, c := o.hosts[0], o.hosts[1], o.hosts[2]
	o.setMode(false, o.hosts...)
	o.settle("after the switch")
	o.hold(a)
	o.runFor(5 * o.ft)

	o.quorum.unsafe = true
	a.crash(false)
	o.runFor(5 * o.ft)
	o.hold(b)
	b.crash(false)
	c.crash(false)
	b.disk.wipe()
}
