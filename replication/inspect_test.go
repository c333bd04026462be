package replication_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/poll"
)

// maxListedWaiters repeats the unexported constant of package shards.
const maxListedWaiters = 1000

// listAll returns the sorted keys of all pages of a listing.
func listAll(t *testing.T, n *replication.Node, l replication.Listing) (keys []string) {
	t.Helper()
	for more := true; more; {
		var locks []replication.Lock
		var err error
		if locks, more, err = n.Locks(t.Context(), l); err != nil {
			t.Fatal(err)
		}
		if len(locks) > l.Limit || more && len(locks) < l.Limit {
			t.Fatalf("limit %d: got %d locks with more = %t", l.Limit, len(locks), more)
		}
		for _, lock := range locks {
			keys = append(keys, lock.Key)
			l.After = lock.Key
		}
	}
	slices.Sort(keys)
	return keys
}

func TestListingHonorsContext(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	h.Connect().Acquire("60", "order/1")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if locks, _, err := h.Node.Locks(ctx, replication.Listing{Limit: 1}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %d keys, %v; want context.Canceled", len(locks), err)
	}
}

func TestPagesListEveryKeyOnce(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	holder, waiter := h.Connect(), h.Connect()
	var all, orders, waited []string
	for i := range 1000 {
		key := fmt.Sprintf("order/%d", i)
		if i%10 == 0 {
			key = fmt.Sprintf("report/%d", i)
		} else {
			orders = append(orders, key)
		}
		all = append(all, key)
		holder.Acquire("60", key)
		if i%100 == 0 {
			waited = append(waited, key)
			waiter.Send("A 60 0 " + key)
		}
	}
	poll.Until(t, "all acquires wait", func() bool { return h.Node.Stats().Waiting == len(waited) })
	yes, no := true, false
	for _, limit := range []int{1, 7, 999, 1000, 5000} {
		for _, c := range []struct {
			name string
			l    replication.Listing
			want []string
		}{
			{"all", replication.Listing{}, all},
			{"orders", replication.Listing{Prefix: "order/"}, orders},
			{"held", replication.Listing{Held: &yes}, all},
			{"not held", replication.Listing{Held: &no}, nil},
			{"waited for", replication.Listing{Waiting: &yes}, waited},
			{"nothing", replication.Listing{Prefix: "x"}, nil},
		} {
			c.l.Limit = limit
			got := listAll(t, h.Node, c.l)
			slices.Sort(c.want)
			if !slices.Equal(got, c.want) {
				t.Errorf("%s, limit %d: got %d keys, want %d", c.name, limit, len(got), len(c.want))
			}
		}
	}
}

func TestLongestWaitLeavesOutOnlyCandidates(t *testing.T) {
	t.Parallel()
	for wait, want := range map[string]time.Duration{"315360000": 0, "0": time.Second, "86400": time.Second, "2147483647": time.Second} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := hosttest.StartedHost(t)
			h.ConnectAsync().Send("A 30 0 leader", "A 30 315360000 leader")
			time.Sleep(time.Second)
			h.ConnectAsync().Send("A 30 " + wait + " leader")
			time.Sleep(time.Second)
			if stats := h.Node.Stats(); stats.Waiting != 2 || stats.LongestWait != want {
				t.Errorf("wait %s behind a candidate: got %d waiters and %s, want 2 and %s", wait, stats.Waiting, stats.LongestWait, want)
			}
		})
	}
}

func TestCandidatesAreNoContention(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		const candidacy = "A 300 315360000 "
		holder := h.ConnectAsync()
		resign := holder.Acquire(t, "300", "leader")
		holder.Acquire(t, "300", "mixed")
		holder.Acquire(t, "300", "order")
		h.ConnectAsync().Send(candidacy+"leader", candidacy+"leader", candidacy+"mixed", candidacy+"mixed")
		time.Sleep(time.Minute)
		h.ConnectAsync().Send("A 30 0 mixed")
		time.Sleep(time.Second)
		h.ConnectAsync().Send("A 30 0 order", "A 30 0 order")
		time.Sleep(time.Second)

		describe := func(locks []replication.Lock) (text string) {
			for _, l := range locks {
				text += fmt.Sprintf("%s %d %s; ", l.Key, l.Waiters, l.Waited)
			}
			return text
		}
		longest, crowded := h.Node.Contended(5)
		if got, want := describe(longest)+describe(crowded), "mixed 1 2s; order 2 1s; order 2 1s; mixed 1 2s; "; got != want {
			t.Errorf("got the rankings %q, want %q", got, want)
		}
		if lock, queue, _ := h.Node.Lock("mixed"); lock.Waiters != 3 || len(queue) != 3 {
			t.Errorf("got %d waiters and a queue of %d, want the candidates in both", lock.Waiters, len(queue))
		}

		holder.Send(resign)
		if s := h.Node.Stats(); s.Contended != 2 || s.Waiting != 6 || s.Granted != 4 || s.Waits.Sum != 0 {
			t.Errorf("got %d contended keys, %d waiters, and %d grants after %v s; want 2, 6, and 4 after 0 s", s.Contended, s.Waiting, s.Granted, s.Waits.Sum)
		}
	})
}

func TestInspectionShowsHoldersAndWaiters(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		ann, bob, cem := h.ConnectAsync(), h.ConnectAsync(), h.ConnectAsync()
		ann.Send("H ann-ann-ann-ann-ann 1", "A#1 30 0 deploy")
		time.Sleep(5 * time.Second)
		bob.Send("A 20 10 deploy", "A 20 0 deploy", "A 20 0 other", "A 20 0 other")
		time.Sleep(time.Second)
		cem.Send("A 20 0 other", "A 20 0 other")

		lock, queue, ok := h.Node.Lock("deploy")
		if !ok || lock.Holder.Client != "ann-ann-ann-ann-ann" || lock.Lease != 30*time.Second || lock.Left != 24*time.Second ||
			lock.Age != 6*time.Second || lock.Waiters != 2 || lock.Waited != time.Second {
			t.Errorf("got lock %+v, %t; want ann's, 6s old, with 2 waiters", lock, ok)
		}
		if len(queue) != 2 || queue[0].Left != 9*time.Second || queue[1].Left != lockcore.Forever || queue[0].Lease != 20*time.Second {
			t.Errorf("got queue %+v, want bob's two acquires", queue)
		}
		if _, _, ok := h.Node.Lock("unused"); ok {
			t.Error("Lock found a key that was never used")
		}
		longest, crowded := h.Node.Contended(1)
		if len(crowded) != 1 || crowded[0].Key != "other" || crowded[0].Waiters != 3 || len(longest) != 1 || longest[0].Waited != time.Second {
			t.Errorf("got most waiters %+v and longest wait %+v, want 3 for other and 1s", crowded, longest)
		}
		if longest, crowded := h.Node.Contended(0); len(longest)+len(crowded) > 0 {
			t.Error("Contended(0) returned locks")
		}
		stats := h.Node.Stats()
		if stats.Held != 2 || stats.Waiting != 5 || stats.Contended != 2 || stats.LongestWait != time.Second || stats.Connections != 3 {
			t.Errorf("got stats %+v, want 2 contended locks, 5 waiters and 3 connections", stats)
		}
	})
}

func TestInspectionTruncatesLongQueue(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	holder, waiter := h.Connect(), h.Connect()
	holder.Acquire("60", "k")
	for range maxListedWaiters + 5 {
		waiter.Send("A 60 0 k")
	}
	waiter.Expect("P", "P")
	if lock, queue, _ := h.Node.Lock("k"); lock.Waiters != maxListedWaiters+5 || len(queue) != maxListedWaiters {
		t.Errorf("got %d of %d waiters, want all but 5", len(queue), lock.Waiters)
	}
}
