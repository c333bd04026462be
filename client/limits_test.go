package client

import (
	"slices"
	"testing"
	"time"
)

func TestOrphansAreDroppedAtTheLimitAndAfterTheirLease(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, _ *conn) {
		for tag := range uint64(maxOrphans + 2) {
			c.abandon(&orphan{tag: tag, lease: time.Second})
		}
		if list := c.orphans.list; len(list) != maxOrphans || list[0].tag != 2 {
			t.Errorf("%d orphans from tag %d, want the latest %d", len(list), list[0].tag, maxOrphans)
		}
		time.Sleep(time.Second)
		c.abandon(&orphan{lease: time.Second})
		if n := len(c.orphans.list); n != 1 {
			t.Errorf("%d orphans after the lease, want only the new one", n)
		}
	})
}

func TestRecentReleasesAreDroppedAtTheLimitAndAfter5Seconds(t *testing.T) {
	t.Parallel()
	const at = int64(time.Hour)
	var r recent
	for token := range uint64(maxRecent + 2) {
		r.add("k", token, at)
	}
	list := r.list(at + int64(5*time.Second))
	if len(list) != maxRecent || list[0].token != 2 || list[maxRecent-1].token != maxRecent+1 {
		t.Errorf("got %d releases, want the latest %d in order", len(list), maxRecent)
	}
	if n := len(r.list(at + int64(5*time.Second) + 1)); n != 0 {
		t.Errorf("%d releases are left", n)
	}
}

func TestOnlyTheLatestUnansweredConnectionsAreRemembered(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, n *conn) {
		a, l := acquisition{client: c, call: new(call)}, new(Lock)
		for n.n = range uint64(maxGone + 2) {
			a.conn = n
			a.dropped()
			l.doubt(&question{unanswered: []uint64{n.n}})
		}
		for _, gone := range [][]uint64{a.gone, l.doubtful} {
			if len(gone) != maxGone || gone[0] != 2 {
				t.Errorf("%d connections from number %d, want the latest %d", len(gone), gone[0], maxGone)
			}
		}
	})
}

func TestJitterSpansAFifthEitherWay(t *testing.T) {
	t.Parallel()
	var got []time.Duration
	for range 1000 {
		got = append(got, jitter(10))
	}
	if least, most := slices.Min(got), slices.Max(got); least != 8 || most != 12 {
		t.Errorf("10ns became %s to %s", least, most)
	}
}

// Most locks are released before they need a timer, which saves its allocation.
func TestALockGetsItsOwnTimerAfter100ms(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, _ *conn) {
		l := &Lock{client: c, token: 7, deadline: noLimit, renewAt: noLimit}
		c.locks.add(l)
		defer l.Detach()
		for _, want := range []bool{false, true} {
			time.Sleep(99 * time.Millisecond)
			l.mu.Lock()
			if got := l.timer != nil; got != want {
				t.Errorf("after %s the lock has a timer: %t", time.Since(c.born), got)
			}
			l.mu.Unlock()
			if !c.locks.holds(7) || c.locks.holds(8) {
				t.Error("the client does not know which token it holds")
			}
		}
	})
}
