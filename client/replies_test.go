package client_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestUntaggedRepliesAreMatchedInOrder(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.nodes[nodeA].untagged = true
		c := fx.client([]string{nodeA})
		runWorkload(t, fx, c)
		fx.hold("k", time.Hour)
		var waiting []<-chan result
		for range 6 {
			waiting = append(waiting, fx.acquireAsync(t.Context(), c, "k"))
		}
		fx.free("k")
		for _, got := range waiting {
			fx.release(fx.awaitGrant(got))
		}
	})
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
			if err := lock.Renew(t.Context(), time.Minute); err != nil {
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
	// A lone CR reads as an empty line.
	for _, malformed := range []string{"\r", "HTTP/1.1 400 Bad Request", "A#1", "Z 5", "E malformed what?"} {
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

func TestMismatchedReplyIsRejected(t *testing.T) {
	t.Parallel()
	for _, reply := range []string{"A#1 7 other", "K#1 7 k"} {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			fx.intercept("", once(wire.OpAcquire, action{reply: reply}))
			lock := fx.acquire(fx.client([]string{nodeA}), "k")
			token, _ := fx.holder("k")
			checkEqual(t, "token after "+reply, lock.Token(), token)
		})
	}
}
