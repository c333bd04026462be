package client_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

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

// Guards against the bug in https://github.com/samuel/go-zookeeper/issues/229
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

// The first attempt was granted, but its reply was lost. The refusal concerns only the second.
func TestRefusedResendCancelsFirstAttempt(t *testing.T) {
	t.Parallel()
	for _, code := range []wire.Code{wire.CodeBadLease, wire.CodeDenied, wire.CodeTooManyKeys} {
		t.Run(string(code), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				fx.intercept("", sequence(wire.OpAcquire, resetAfter, refusing(code)))
				_, err := c.Acquire(t.Context(), "k")
				checkIs(t, err, client.ErrRefused, code)
				fx.checkIdle("after the refused acquire")
				fx.intercept("", nil)
			})
		})
	}
}

func TestUnlimitedWaitIsResentUnlimited(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.hold("k", 2*time.Second)
		time.AfterFunc(time.Second, func() { fx.reset(nodeA) })
		fx.acquire(fx.client([]string{nodeA}), "k")
		checkEqual(t, "second wait", fx.requests(wire.OpAcquire)[1].Wait, wire.Forever)
	})
}
