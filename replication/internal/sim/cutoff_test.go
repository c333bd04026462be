package sim

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// On a real node, a shard's timer can expire a lease as soon as the tables thaw, while the engine's step goes
// on. The simulator runs no timer there, so this test asks the waiter's connection in the middle of the step.
func TestWaiterIsUnheardAsSoonAsTheLossOfTheSuccessorEndsAHandoff(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "async")
	a, b := o.hosts[0], o.hosts[1]
	request := wire.Request{Op: wire.OpAcquire, Lease: time.Hour, Wait: time.Hour, Key: []byte("jobs/k")}
	for range 2 {
		o.witness.ask(a, request, func(*wire.Reply) {})
	}
	o.runFor(o.ft)
	open := a.proc.openSockets()
	o.must(len(open) == 1, "got %d connections, want the waiter's", len(open))

	b.crash(true)
	o.runFor(o.ft / 2)
	a.requestHandoff(b.addr, 0)
	o.await("the tables freeze", func() bool { return !a.proc.serving })

	thawed, unheard := false, false
	a.proc.onSpawn = func() {
		if !thawed && a.proc.node.Serving() {
			thawed, unheard = true, open[0].conn.Unheard()
		}
	}
	o.await("the tables thaw", func() bool { return thawed })
	o.must(unheard, "an expiry could have gone to a waiter that may be cut off")
}
