package client_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// linkOf returns the connection on which a request arrived.
func linkOf(a request) *fakeLink { return a.session.link }

func TestResentAcquireKeepsTagAndRemainingWait(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), c, "k", client.WithWait(10*time.Second))
		time.Sleep(4 * time.Second)
		linkOf(fx.requests(wire.OpAcquire)[0]).reset()
		checkPending(t, got)
		sent := fx.requests(wire.OpAcquire)
		if len(sent) != 2 {
			t.Fatalf("got %d acquires, want 2", len(sent))
		}
		first, second := sent[0], sent[1]
		if second.Tag != first.Tag || second.session.client != first.session.client || second.session == first.session {
			t.Errorf("got %q after %q, want the same client and tag on another connection", second.line, first.line)
		}
		if !second.session.gaveUp[first.session.number] || second.Wait != 6*time.Second {
			t.Errorf("got %q, preceded by X: %t, want a wait of 6s after an X", second.line, second.session.gaveUp[first.session.number])
		}
		fx.free("k")
		fx.release(fx.awaitGrant(got))
	})
}

func TestResentAcquireKeepsItsPlace(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		one, two := fx.client([]string{nodeA}), fx.client([]string{nodeA})
		fx.hold("k", time.Hour)
		first := fx.acquireAsync(t.Context(), one, "k")
		second := fx.acquireAsync(t.Context(), two, "k")
		fx.reset(nodeA)
		synctest.Wait()
		time.Sleep(time.Second)
		fx.free("k")
		lock := fx.awaitGrant(first)
		checkPending(t, second)
		fx.release(lock)
		fx.release(fx.awaitGrant(second))
	})
}

func TestWaiterSurvivesRestart(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), c, "k")
		fx.stop(nodeA)
		time.Sleep(500 * time.Millisecond)
		fx.start(nodeA)
		time.Sleep(4 * time.Second)
		checkPending(t, got)
		fx.checkWaiters("k", 1)
		fx.free("k")
		fx.release(fx.awaitGrant(got))
	})
}

// In the protocol, a wait of 0 means no limit.
func TestAcquireWithExpiredWaitIsResentAsTry(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), c, "k", client.WithWait(time.Second))
		linkOf(fx.requests(wire.OpAcquire)[0]).blackhole()
		checkIs(t, await(t, got).err, client.ErrTimeout)
		sent := fx.requests(wire.OpAcquire)
		if last := sent[len(sent)-1]; len(sent) < 2 || last.Wait != wire.Try || last.Tag != sent[0].Tag {
			t.Errorf("got %d acquires, the last %q, want a resent try with the same tag", len(sent), last.line)
		}
		fx.checkWaiters("k", 0)
		fx.free("k")
	})
}

func TestResentAcquireRecoversLostGrant(t *testing.T) {
	t.Parallel()
	for name, act := range map[string]action{
		"cut after":  {resetAfter: true},
		"cut before": {resetBefore: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				fx.intercept("", once(wire.OpAcquire, act))
				lock := fx.acquire(c, "k")
				if token, _ := fx.holder("k"); token != lock.Token() || fx.grants() != 1 {
					t.Errorf("got token %d, holder %d and %d grants, want equal tokens and 1 grant", lock.Token(), token, fx.grants())
				}
				fx.release(lock)
			})
		})
	}
}

// once applies an action to the first request with the given op.
func once(op wire.Op, act action) hook { return times(1, op, act) }

// times applies an action to the first n requests with the given op.
func times(n int, op wire.Op, act action) hook {
	return sequence(op, append(slices.Repeat([]response{withAction(act)}, n), served)...)
}

// The client holds the token of a duplicate grant, so it must not release it as a stray.
func TestDuplicateRepliesAreIgnored(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.intercept("", func(*session, *wire.Request) action { return action{twice: true} })
		for range 10 {
			lock := fx.acquire(c, "k")
			synctest.Wait()
			if token, _ := fx.holder("k"); token != lock.Token() {
				t.Errorf("got token %d, want the server's %d", lock.Token(), token)
			}
			if err := lock.Keep(t.Context(), time.Minute); err != nil {
				t.Errorf("keeping: %v", err)
			}
			fx.release(lock)
		}
		checkEqual(t, "releases", len(fx.requests(wire.OpRelease)), 10)
	})
}

func TestStrayGrantIsReleased(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		var c *client.Client
		var log logRecorder
		// The handler uses both connections, so it deadlocks if the client logs under conn.mu.
		c = fx.client([]string{nodeA}, logTo(func(message string) {
			if !strings.Contains(message, "grant") {
				return
			}
			log.add(message)
			for range 2 {
				_, _ = c.Query(fx.timeout(time.Millisecond), "k")
			}
		}))
		lock := fx.acquire(c, "mine")
		s := fx.requests(wire.OpAcquire)[0].session
		fx.locked(func() {
			l := fx.table.lockOf("k")
			fx.table.hold(l, acquireID{s.client, 1 << 50}, time.Hour)
			s.grant(1<<50, l)
		})
		synctest.Wait()
		if token, _ := fx.holder("k"); token != 0 {
			t.Error("the stray grant is still held")
		}
		checkEqual(t, "log lines about the grant", log.len(), 1)
		if lock.Err() != nil {
			t.Errorf("the other lock ended: %v", lock.Err())
		}
		fx.release(lock)
	})
}

func TestAcquireSurvivesMalformedReply(t *testing.T) {
	t.Parallel()
	for _, malformed := range []string{"", "HTTP/1.1 400 Bad Request", "A#1", "Z 5", "E malformed what?"} {
		t.Run(malformed, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				fx.intercept("", once(wire.OpAcquire, action{reply: malformed}))
				fx.release(fx.acquire(c, "k"))
			})
		})
	}
}

func TestUnmatchedRepliesAreIgnored(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k")
		for _, line := range []string{
			"T#7 k", "T k", "R#8 5 k", "K 5 k", "P", "P#9", "X 77", "C#5 4 k", "Q#4 0 0 0 k",
			"E#3 A denied k", "E K not-held k", "M#2 b.test:1 A k", "E#6 R taken k",
		} {
			fx.broadcast(nodeA, line)
		}
		synctest.Wait()
		if lock.Err() != nil {
			t.Errorf("the lock ended: %v", lock.Err())
		}
		fx.release(lock)
	})
}

func TestCancelReachesResentAcquire(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Hour)
		ctx, cancel := context.WithCancel(t.Context())
		got := fx.acquireAsync(ctx, c, "k")
		linkOf(fx.requests(wire.OpAcquire)[0]).reset()
		go cancel()
		checkIs(t, await(t, got).err, context.Canceled)
		fx.checkWaiters("k", 0)
		fx.free("k")
	})
}
