package sim

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
)

// drainedFor is longer than any step of a test takes.
const drainedFor = time.Minute

// drainFirst makes the first node a standby, and then drains it.
func (o *operated) drainFirst(d time.Duration) {
	o.t.Helper()
	a := o.hosts[0]
	a.requestHandoff("", 0)
	o.await("the first node is a standby", func() bool { return a.proc.node.Status().Active == o.hosts[1].addr })
	o.drainStandby(a, d)
}

func (o *operated) drainStandby(h *host, d time.Duration) {
	o.t.Helper()
	h.proc.call(func() {
		active, err := h.proc.node.Drain(o.t.Context(), replication.HandoffRequest{Keep: d})
		o.must(err == nil && active == h.proc.node.Status().Active, "the drain returned %q, %v", active, err)
	})
	o.runFor(o.ft / 10)
}

func TestDrainOfStandbyHolds(t *testing.T) {
	t.Parallel()
	restart := func(o *operated, h *host) {
		o.stopAndWait(h)
		o.runFor(2 * o.ft)
		h.boot()
		o.runFor(2 * o.ft)
	}
	for name, c := range map[string]struct {
		then  func(o *operated, a, b *host)
		holds bool
	}{
		"by itself": {func(*operated, *host, *host) {}, true},
		"when it restarts, and then the active node crashes": {func(o *operated, a, b *host) {
			restart(o, a)
			b.crash(false)
			o.restart(b, 2*o.ft)
		}, true},
		"when the active node restarts": {func(o *operated, _, b *host) { restart(o, b) }, true},
		"when the mode changes":         {func(o *operated, a, _ *host) { o.setMode(!a.options.Quorum, o.hosts...) }, true},
		"until a shorter drain":         {func(o *operated, a, _ *host) { o.drainStandby(a, time.Millisecond) }, false},
		"until a handoff to it":         {func(_ *operated, a, b *host) { b.requestHandoff(a.addr, 0) }, false},
		"until its end":                 {func(o *operated, _, _ *host) { o.runFor(drainedFor) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, quorum := range []bool{true, false} {
				o := newOperated(t, 1, 3, 0)
				for _, h := range o.hosts {
					h.options.FailbackDelay = o.ft / 2
				}
				o.setMode(quorum, o.hosts...)
				o.settle("before the drain")
				a := o.hosts[0]
				o.drainFirst(drainedFor)
				c.then(o, a, o.hosts[1])
				o.runFor(8 * o.ft)
				if c.holds {
					o.wantNoService(a)
					o.wantAllLocksAt(o.hosts[1])
				} else {
					o.must(a.proc.serving, "the role has not failed back (quorum: %t)", quorum)
					o.wantNoService(o.hosts[1:]...)
				}
			}
		})
	}
}
