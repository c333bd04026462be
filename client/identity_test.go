package client_test

import (
	"context"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// lastID returns the client ID of the latest hello.
func (fx *fixture) lastID() string {
	hellos := fx.requests(wire.OpHello)
	return string(hellos[len(hellos)-1].Client)
}

// connectCopy makes nodeA see two connections from a copy of the latest client.
func (fx *fixture) connectCopy() {
	id := fx.lastID()
	fx.locked(func() { fx.nodes[nodeA].clientState(id).greatest += 2 })
}

// This test replaces the random bytes of the process, so it must not run in parallel.
func TestEqualRandomBytesGiveDifferentIDs(t *testing.T) {
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		ids := make(map[string]bool)
		for range 3 {
			cryptotest.SetGlobalRandom(t, 1)
			time.Sleep(time.Nanosecond)
			fx.client([]string{nodeA})
			ids[fx.lastID()] = true
		}
		checkEqual(t, "IDs", len(ids), 3)
	})
}

func TestTagOfAcquireComesFromClock(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		time.Sleep(time.Second)
		fx.acquire(c, "a")
		fx.acquire(c, "b")
		for i, r := range fx.requests(wire.OpAcquire) {
			checkEqual(t, "tag", r.Tag, uint64(time.Second)+uint64(i))
		}
	})
}

func TestCopyLeavesLocksAloneAndGoesOnWithNewID(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.allowLeftovers = true
		held, releasing := fx.acquire(c, "held"), fx.acquire(c, "releasing")
		ended := runAsync(t.Context(), c, []string{"work"}, stopsAfter(0))
		fx.hold("busy", 7*time.Second)
		waiting := fx.acquireAsync(t.Context(), c, "busy")
		old := fx.lastID()
		fx.connectCopy()
		fx.stop(nodeA)
		synctest.Wait()
		time.AfterFunc(time.Second, func() { fx.start(nodeA) })
		checkIs(t, releasing.Release(t.Context()), client.ErrLost, client.ErrCopied)
		checkIs(t, <-ended, client.ErrLost, client.ErrCopied)
		checkIs(t, held.Release(t.Context()), client.ErrLost, client.ErrCopied)
		fx.awaitGrant(waiting).Detach()
		time.Sleep(15 * time.Second)
		checkEqual(t, "the ID is the old one", fx.lastID() == old, false)
		checkEqual(t, "releases", len(fx.requests(wire.OpRelease)), 0)
		for _, r := range fx.requests(wire.OpKeep) {
			checkEqual(t, "renewed key", string(r.Key), "busy")
		}
		checkIs(t, c.Do(t.Context(), "new", func(context.Context) error { return nil }), nil)
	})
}

func TestCopyClosesItsOtherConnections(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.connectCopy()
		fx.link(0).reset()
		time.Sleep(10 * time.Second)
		checkEqual(t, "the second connection is closed", fx.link(1).broken(), true)
		checkEqual(t, "connections", c.Stats().Connections, 2)
	})
}

func TestSilentNodeDelaysNextHelloBriefly(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeB, dialBlackholed)
		if took := fx.timeQuery(fx.client([]string{nodeB, nodeA})); took > 100*time.Millisecond {
			t.Errorf("took %s, want at most 100ms", took)
		}
	})
}
