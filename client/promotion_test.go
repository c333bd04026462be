package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestPromotedStandbyServesWhileEveryDialHangs(t *testing.T) {
	t.Parallel()
	nodes := []string{nodeA, nodeB, nodeC}
	simulate(t, nodes, func(t *testing.T, fx *fixture) {
		c := fx.client(nodes)
		for _, addr := range nodes {
			fx.setDialMode(addr, dialHangs)
		}
		for _, successor := range []string{nodeB, nodeC, nodeA, nodeB} {
			fx.activate(successor)
			synctest.Wait()
			checkEqual(t, "duration of a query at "+successor, fx.timeQuery(c), 0)
			time.Sleep(time.Minute)
		}
		checkEqual(t, "dials", c.Stats().Dials, 3)
	})
}

func TestRedirectFromBeforePromotionIsIgnored(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialHangs)
		c := fx.client([]string{nodeA, nodeB})
		time.Sleep(2 * time.Second) // The client has stopped waiting for node A.
		fx.activateSilently(nodeB)
		fx.intercept(nodeB, sequence(wire.OpQuery, ignored, served))
		took := make(chan time.Duration)
		go func() { took <- fx.timeQuery(c) }()
		synctest.Wait()

		fx.announce(nodeB, nodeB, 1)
		fx.broadcast(nodeB, fmt.Sprintf("M#%d %s Q k", fx.requests(wire.OpQuery)[0].Tag, nodeA))
		checkEqual(t, "duration of the query", <-took, 0)
	})
}

func TestFormerNodeServesAtOnceWhenItReplacesAHangingSuccessor(t *testing.T) {
	t.Parallel()
	const failureTimeout = 2 * time.Second
	nodes := []string{nodeA, nodeB}
	simulate(t, nodes, func(t *testing.T, fx *fixture) {
		c := fx.client(nodes)
		fx.hold("busy", time.Hour)
		waiter := fx.acquireAsync(t.Context(), c, "busy")

		// The successor's notice comes first, so the client closes the connection on which it waits.
		fx.activateSilently(nodeB)
		fx.announce(nodeB, nodeB, 0)
		synctest.Wait()
		fx.blackhole(nodeB)
		time.Sleep(failureTimeout)

		fx.activate(nodeA)
		synctest.Wait()
		checkEqual(t, "duration of a query", fx.timeQuery(c), 0)
		fx.free("busy")
		fx.release(fx.awaitGrant(waiter))
	})
}
