package client_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// The old connection stays in use until the new one is up.
func TestConnectionIsReplacedWithoutGap(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string][]string{"one address": {nodeA}, "two addresses": {nodeA, nodeB}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, nodes, func(t *testing.T, fx *fixture) {
				c := fx.client(nodes, client.WithUnavailableAfter(0))
				held := fx.acquire(c, "mine")
				fx.hold("k", time.Hour)
				waits := fx.acquireAsync(t.Context(), c, "k")
				fx.setDialMode(nodeA, dialHangs)
				old := fx.requestReplacements(nodeA)
				for range 20 {
					start := time.Now()
					fx.release(fx.acquire(c, "other"))
					if took := time.Since(start); took != 0 {
						t.Fatalf("acquire and release took %s, want 0s", took)
					}
				}
				fx.setDialMode(nodeA, dialAccepted)
				time.Sleep(30 * time.Second)
				fx.release(fx.acquire(c, "other"))
				requests := fx.requests(wire.OpRelease)
				last := requests[len(requests)-1].session
				for _, s := range old {
					if s == last {
						t.Error("the old connection is still used")
					}
					_ = s.link.server.Close()
				}
				checkPending(t, waits)
				fx.free("k")
				fx.release(fx.awaitGrant(waits))
				if held.Err() != nil {
					t.Errorf("the held lock ended: %v", held.Err())
				}
				fx.release(held)
				if n := len(fx.openLinks(nodeA)); n != len(old) {
					t.Errorf("got %d connections, want %d", n, len(old))
				}
			})
		})
	}
}

// Nodes behind one name redirect to that name and leave the old connection open.
func TestConnectionReplacedByRedirectIsClosed(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for range 20 {
			fx.intercept(nodeA, sequence(wire.OpQuery, redirecting(nodeA), served))
			if _, err := c.Query(t.Context(), "k"); err != nil {
				t.Errorf("query: %v", err)
			}
		}
		time.Sleep(time.Minute)
		if n := len(fx.openLinks(nodeA)); n > 2 {
			t.Errorf("got %d connections are open, want 2", n)
		}
	})
}

func TestNoticeOfOwnAddressReplacesConnection(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "mine")
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), c, "k")
		var old []*session
		fx.locked(func() {
			for s := range fx.nodes[nodeA].sessions {
				old = append(old, s)
				s.send(fmt.Sprintf("M %s %d", nodeA, fx.generation))
			}
		})
		time.Sleep(time.Second)
		fx.release(fx.acquire(c, "other"))
		requests := fx.requests(wire.OpRelease)
		if s := requests[len(requests)-1].session; s == old[0] || s == old[1] {
			t.Error("the old connection is still used")
		}
		for _, s := range old {
			_ = s.link.server.Close()
		}
		checkPending(t, got)
		fx.free("k")
		fx.release(fx.awaitGrant(got))
		if lock.Err() != nil {
			t.Errorf("the held lock ended: %v", lock.Err())
		}
		fx.release(lock)
		checkEqual(t, "connections", len(fx.openLinks(nodeA)), 2)
	})
}

func TestRepeatedReplacementsAreRateLimited(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.locked(func() {
			n := fx.nodes[nodeA]
			n.onHello = func(_ *session, r *wire.Request) (string, bool) {
				return formatReply(n.helloReply(r)) + fmt.Sprintf("\nM %s %d", nodeA, n.generation()), true
			}
		})
		fx.onConnect(func(l *fakeLink) {
			if l.index > 5000 {
				fx.setDialMode(nodeA, dialHangs)
			}
		})
		c := fx.client([]string{nodeA})
		// The notice comes with the hello, so no connection is usable for any time, and the call may last until the end.
		called := make(chan error, 1)
		go func() { called <- c.Do(t.Context(), "k", func(context.Context) error { return nil }) }()
		time.Sleep(10 * time.Second)
		if n := len(fx.dialsTo(nodeA)); n < 50 || n > 150 {
			t.Errorf("got %d dials in 10s, want 50 to 150", n)
		}
		fx.locked(func() { fx.nodes[nodeA].onHello = nil })
		if err := <-called; err != nil {
			t.Error(err)
		}
	})
}

// Each connection is usable for a millisecond, so every reply arrives on one that has been replaced.
func TestCallsProgressWhileEveryConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{nodeA, "-"} {
		t.Run("M "+addr, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.onConnect(func(l *fakeLink) { l.down.setDelay(5 * time.Millisecond) })
				fx.locked(func() {
					n := fx.nodes[nodeA]
					n.onHello = func(s *session, r *wire.Request) (string, bool) {
						notice := fmt.Sprintf("M %s %d", addr, n.generation())
						time.AfterFunc(time.Millisecond, func() { s.lockAndSend(notice) })
						return formatReply(n.helloReply(r)), true
					}
				})
				c := fx.client([]string{nodeA})

				// A call has two requests, and each may have to wait a quarter of a second for a connection.
				const calls = 20
				ctx := fx.timeout(calls * 500 * time.Millisecond)
				for i := range calls {
					if err := c.Do(ctx, "k", client.Check); err != nil {
						t.Fatalf("call %d: %v", i, err)
					}
					fx.checkIdle("after a call")
				}
				if n := len(fx.dialsTo(nodeA)); n <= 2 {
					t.Errorf("got %d dials, want replacements during the calls", n)
				}
				fx.locked(func() { fx.nodes[nodeA].onHello = nil })
			})
		})
	}
}
