package client

import (
	"slices"
	"testing"
	"time"
)

func TestAbandonedAcquiresAreBoundedAndExpire(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, _ *conn) {
		for tag := range uint64(maxAbandoned + 2) {
			c.abandon(&abandonedAcquire{tag: tag, lease: time.Second})
		}
		if list := c.abandoned.list; len(list) != maxAbandoned || list[0].tag != 2 {
			t.Errorf("got %d acquires from tag %d, want the latest %d", len(list), list[0].tag, maxAbandoned)
		}
		time.Sleep(time.Second)
		c.abandon(&abandonedAcquire{lease: time.Second})
		if got := len(c.abandoned.list); got != 1 {
			t.Errorf("got %d acquires after the lease, want only the new one", got)
		}
	})
}

func TestRecentReleasesAreBoundedAndExpire(t *testing.T) {
	t.Parallel()
	const at = int64(time.Hour)
	var r recentReleases
	for token := range uint64(maxRecent + 2) {
		r.add("k", token, at)
	}
	list := r.list(at + int64(5*time.Second))
	if len(list) != maxRecent || list[0].token != 2 || list[maxRecent-1].token != maxRecent+1 {
		t.Errorf("got %d releases, want the latest %d in order", len(list), maxRecent)
	}
	if got := len(r.list(at + int64(5*time.Second) + 1)); got != 0 {
		t.Errorf("got %d releases after 5s, want 0", got)
	}
}

func TestUnansweredConnectionsAreBounded(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, cn *conn) {
		a, l := acquisition{client: c, call: new(call)}, &Lock{renewals: new(renewals)}
		for cn.number = range uint64(maxOldConns + 2) {
			a.conn = cn
			a.noteUnanswered()
			l.noteUnanswered(&idempotentCall{unanswered: []uint64{cn.number}})
		}
		for _, oldConns := range [][]uint64{a.oldConns, l.unansweredConns} {
			if len(oldConns) != maxOldConns || oldConns[0] != 2 {
				t.Errorf("%d connections from number %d, want the latest %d", len(oldConns), oldConns[0], maxOldConns)
			}
		}
	})
}

func TestJitterSpans20Percent(t *testing.T) {
	t.Parallel()
	var got []time.Duration
	for range 1000 {
		got = append(got, jitter(10))
	}
	if lo, hi := slices.Min(got), slices.Max(got); lo != 8 || hi != 12 {
		t.Errorf("jitter(10ns) spans %s to %s, want 8ns to 12ns", lo, hi)
	}
}

// Most locks are released before they need a timer, which saves its allocation.
func TestLockGetsOwnTimerAfter100ms(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, _ *conn) {
		l := &Lock{client: c, token: 7, deadline: noLimit, renewAt: noLimit}
		c.locks.add(l)
		defer l.Detach()
		for _, want := range []bool{false, true} {
			time.Sleep(99 * time.Millisecond)
			l.mu.Lock()
			if got := l.timer != nil; got != want {
				t.Errorf("has a timer after %s: got %t, want %t", time.Duration(c.now()), got, want)
			}
			l.mu.Unlock()
			if !c.locks.holds("", 7) || c.locks.holds("", 8) {
				t.Errorf("holds 7 and 8: %t, %t, want true, false", c.locks.holds("", 7), c.locks.holds("", 8))
			}
		}
	})
}
