package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestEveryRedirectIsFollowedAtOnce(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC, "d.test:1"}, func(t *testing.T, fx *fixture) {
		var log logRecorder
		c := fx.client([]string{nodeA, "d.test:1"}, logTo(log.add))
		for i, addr := range []string{nodeB, nodeC, nodeB} {
			fx.activateSilently(addr)
			checkEqual(t, "duration of the query", fx.timeQuery(c), 0)
			time.Sleep(time.Second)
			checkEqual(t, "connections", len(fx.openLinks("")), 3)
			checkEqual(t, "connections logged as lost", log.count("server lost"), i)
		}
	})
}

func TestHintIsIgnoredIfInvalidOrActiveIsKnown(t *testing.T) {
	t.Parallel()
	for addr, ahead := range map[string]uint64{nodeC: 0, "c.test": 1, ":7301": 1, "c.test:": 1, "unix/": 1} {
		simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
			c := fx.client([]string{nodeA, nodeB})
			fx.announce(nodeB, addr, ahead)
			checkEqual(t, "duration of a query after "+addr, fx.timeQuery(c), 0)
			checkEqual(t, "dials after "+addr, c.Stats().Dials, 2)
		})
	}
}

func TestHintedAddressIsDialledFiveTimesPerHint(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{nodeC, "unix//run/lock.sock"} {
		simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
			c := fx.client([]string{nodeA, nodeB})
			for _, want := range []uint64{5, 10} {
				fx.announce(nodeB, addr, 1)
				time.Sleep(30 * time.Second)
				checkEqual(t, "failed dials to "+addr, c.Stats().DialFailures, want)
			}
		})
	}
}

func TestReportedGenerationAppliesUntilItsDialFails(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeC, dialHangs)
		c := fx.client([]string{nodeA, nodeB}, client.WithDialTimeout(2*time.Second))
		fx.announce(nodeB, nodeC, 10)
		fx.stop(nodeB)
		fx.reset(nodeA)
		synctest.Wait()
		checkEqual(t, "duration of the query", fx.timeQuery(c), 2*time.Second)
	})
}

func TestCallsWaitOneSecondForHintedAddress(t *testing.T) {
	t.Parallel()
	for mode, want := range map[dialMode]time.Duration{dialHangs: time.Second, dialRefused: 0} {
		simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
			fx.setDialMode(nodeC, mode)
			c := fx.client([]string{nodeA, nodeB})
			fx.intercept(nodeA, sequence(wire.OpQuery, redirecting(nodeC), served))
			checkEqual(t, "duration of the query", fx.timeQuery(c), want)
		})
	}
}

func TestStandbyHelloChangesActiveOnlyIfItNamesOne(t *testing.T) {
	t.Parallel()
	for active, want := range map[string]uint64{nodeC: 1, "?": 0, "-": 0} {
		simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
			c := fx.client([]string{nodeA, nodeB})
			fx.locked(func() {
				fx.nodes[nodeB].onHello = func(*session, *wire.Request) (string, bool) {
					return fmt.Sprintf("H lock/1 standby %s %d", active, fx.generation+1), true
				}
			})
			fx.reset(nodeB)
			synctest.Wait()
			checkEqual(t, "moves after "+active, c.Stats().Moves, want)
			checkEqual(t, "dials after "+active, c.Stats().Dials, 3+want)
		})
	}
}

func TestStandbyCanHintAtOtherAddressOfLostActive(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		fx.client([]string{nodeA, nodeB})
		fx.stop(nodeA)
		synctest.Wait()
		fx.locked(func() { fx.active = nodeC })
		fx.reset(nodeB)
		synctest.Wait()
		checkEqual(t, "connections to the hinted address", len(fx.openLinks(nodeC)), 1)
	})
}

func TestHintSurvivesFailureOfOtherNode(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB, nodeC})
		fx.intercept("", sequence(wire.OpQuery, ignored))
		fx.announce(nodeA, nodeC, 1)
		fx.stop(nodeB)
		synctest.Wait()
		for range 4 {
			_, _ = c.Query(fx.timeout(time.Millisecond), "k")
		}
		checkEqual(t, "queries at the hinted node", countByNode(fx.requests(wire.OpQuery))[nodeC], 4)
	})
}

func TestUnreachableHintIsDropped(t *testing.T) {
	t.Parallel()
	for name, notice := range map[string]string{"by an answer": "", "by a notice": "M nowhere.test:1 1999999999"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA, nodeB})
				if notice != "" {
					fx.broadcast(nodeA, notice)
					fx.broadcast(nodeB, notice)
				} else {
					fx.intercept(nodeA, times(2, wire.OpAcquire, action{reply: "M#1 nowhere.test:1 A k"}))
				}
				fx.release(fx.acquire(c, "k"))
				time.Sleep(2 * time.Minute)
				if n := len(fx.dialsTo("nowhere.test:1")); n > 40 {
					t.Errorf("got %d dials to the unknown address, want at most 40", n)
				}
			})
		})
	}
}
