package replication

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// listAll returns the sorted keys of all pages of a listing.
func listAll(t *testing.T, n *Node, l Listing) (keys []string) {
	t.Helper()
	for more := true; more; {
		var locks []Lock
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
	h := startedHost(t)
	h.connect().acquire("60", "order/1")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if locks, _, err := h.node.Locks(ctx, Listing{Limit: 1}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %d keys, %v; want context.Canceled", len(locks), err)
	}
}

func TestPagesListEveryKeyOnce(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	holder, waiter := h.connect(), h.connect()
	var all, orders, waited []string
	for i := range 1000 {
		key := fmt.Sprintf("order/%d", i)
		if i%10 == 0 {
			key = fmt.Sprintf("report/%d", i)
		} else {
			orders = append(orders, key)
		}
		all = append(all, key)
		holder.acquire("60", key)
		if i%100 == 0 {
			waited = append(waited, key)
			waiter.send("A 60 0 " + key)
		}
	}
	eventually(t, "all acquires wait", func() bool { return h.node.Stats().Waiting == len(waited) })
	yes, no := true, false
	for _, limit := range []int{1, 7, 999, 1000, 5000} {
		for _, c := range []struct {
			name string
			l    Listing
			want []string
		}{
			{"all", Listing{}, all},
			{"orders", Listing{Prefix: "order/"}, orders},
			{"held", Listing{Held: &yes}, all},
			{"not held", Listing{Held: &no}, nil},
			{"waited for", Listing{Waiting: &yes}, waited},
			{"nothing", Listing{Prefix: "x"}, nil},
		} {
			c.l.Limit = limit
			got := listAll(t, h.node, c.l)
			slices.Sort(c.want)
			if !slices.Equal(got, c.want) {
				t.Errorf("%s, limit %d: got %d keys, want %d", c.name, limit, len(got), len(c.want))
			}
		}
	}
}

func TestInspectionShowsHoldersAndWaiters(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		ann, bob, cem := h.connectAsync(), h.connectAsync(), h.connectAsync()
		ann.write("H ann-ann-ann-ann-ann 1\nA#1 30 0 deploy\n")
		synctest.Wait()
		time.Sleep(5 * time.Second)
		bob.write("A 20 10 deploy\nA 20 0 deploy\nA 20 0 other\nA 20 0 other\n")
		synctest.Wait()
		time.Sleep(time.Second)
		cem.write("A 20 0 other\nA 20 0 other\n")
		synctest.Wait()

		lock, queue, ok := h.node.Lock("deploy")
		if !ok || lock.Holder.Client != "ann-ann-ann-ann-ann" || lock.Lease != 30*time.Second || lock.Left != 24*time.Second ||
			lock.Age != 6*time.Second || lock.Waiters != 2 || lock.Waited != time.Second {
			t.Errorf("got lock %+v, %t; want ann's, 6s old, with 2 waiters", lock, ok)
		}
		if len(queue) != 2 || queue[0].Left != 9*time.Second || queue[1].Left != lockcore.Forever || queue[0].Lease != 20*time.Second {
			t.Errorf("got queue %+v, want bob's two acquires", queue)
		}
		if _, _, ok := h.node.Lock("nobody's"); ok {
			t.Error("Lock found a key that was never used")
		}
		longest, crowded := h.node.Contended(1)
		if len(crowded) != 1 || crowded[0].Key != "other" || crowded[0].Waiters != 3 || len(longest) != 1 || longest[0].Waited != time.Second {
			t.Errorf("got most waiters %+v and longest wait %+v, want 3 for other and 1s", crowded, longest)
		}
		if longest, crowded := h.node.Contended(0); len(longest)+len(crowded) > 0 {
			t.Error("Contended(0) returned locks")
		}
		stats := h.node.Stats()
		if stats.Held != 2 || stats.Waiting != 5 || stats.Contended != 2 || stats.LongestWait != time.Second || stats.Connections != 3 {
			t.Errorf("got stats %+v, want 2 contended locks, 5 waiters and 3 connections", stats)
		}
	})
}

func TestInspectionTruncatesLongQueue(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	holder, waiter := h.connect(), h.connect()
	holder.acquire("60", "k")
	for range maxQueue + 5 {
		waiter.send("A 60 0 k")
	}
	waiter.expect("P", "P")
	if lock, queue, _ := h.node.Lock("k"); lock.Waiters != maxQueue+5 || len(queue) != maxQueue {
		t.Errorf("got %d of %d waiters, want all but 5", len(queue), lock.Waiters)
	}
}

func TestStatsCountDecisions(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		ann, bob := h.connectAsync(), h.connectAsync()
		ann.write("A 10 0 k\nA 10 try k\nA 10 0 short\nR 1 k\nR 1 free\nA 0 0 k\n")
		synctest.Wait()
		granted, _ := ann.next()
		bob.write("A 10 0 k\nA 10 0 short\nnonsense\n")
		synctest.Wait()
		time.Sleep(2 * time.Second)
		ann.write("R " + tokenOf(t, granted) + " k\n")
		synctest.Wait()
		time.Sleep(9 * time.Second)
		synctest.Wait()

		s := h.node.Stats()
		want := map[wire.Code]uint64{wire.CodeTaken: 1, wire.CodeNotHeld: 1, wire.CodeBadLease: 1, malformed: 1}
		if !maps.Equal(s.Refused, want) {
			t.Errorf("got rejections %v, want %v", s.Refused, want)
		}
		if s.Granted != 2 || s.TimedOut != 1 || s.Released != 1 || s.Expired != 1 || s.BytesIn == 0 || s.BytesOut == 0 {
			t.Errorf("got stats %+v, want 2 grants, 1 timeout, 1 release, 1 expiry and traffic", s)
		}
		if s.Holds.Sum != 12 || s.Waits.Counts[0] != 2 {
			t.Errorf("got waits %+v and holds %+v, want 2 immediate grants held for 12s in total", s.Waits, s.Holds)
		}
	})
}

// The unread reply does not fill the outbox, but it stays unread for too long.
func TestStatsCountClientsThatDoNotRead(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		time.Sleep(time.Second)
		c := h.connectAsync()
		c.stopReading()
		c.write("P\n")
		time.Sleep(h.options.ClientTimeout + 2*sweepInterval)
		synctest.Wait()
		if s := h.node.Stats(); s.Overflows != 1 || s.Connections != 0 {
			t.Errorf("got %d overflows and %d connections, want 1 and 0", s.Overflows, s.Connections)
		}
	})
}

func TestStatsCountBufferedTimeouts(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		h.freeze()
		c := h.connectAsync()
		c.write("A 60 1 k\n")
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if got, s := c.take(), h.node.Stats(); !slices.Equal(got, []string{"T k"}) || s.TimedOut != 1 {
			t.Errorf("got replies %q and %d timeouts, want one of each", got, s.TimedOut)
		}
	})
}

func TestHistogramBoundsAreInclusive(t *testing.T) {
	t.Parallel()
	var h Histogram
	for _, d := range []time.Duration{0, time.Millisecond, time.Millisecond + 1, time.Hour, time.Hour + 1} {
		h.observe(d)
	}
	if h.Counts[0] != 2 || h.Counts[1] != 1 || h.Counts[len(Bounds)-1] != 1 || h.Counts[len(Bounds)] != 1 {
		t.Errorf("got counts %v, want 2, 1, ..., 1, 1", h.Counts)
	}
	if !slices.IsSorted(Bounds[:]) {
		t.Error("the bounds are not sorted")
	}
}

// pendingEvents drains w without blocking. It appends "end" if w is closed.
func pendingEvents(w *Watcher) (all []string) {
	for {
		select {
		case e, ok := <-w.C:
			if !ok {
				return append(all, "end")
			}
			all = append(all, strings.TrimSpace(fmt.Sprintf("%s %s %s", e.Kind, e.Key, e.Role)))
		default:
			return all
		}
	}
}

func TestWatcherReceivesEvents(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		early := h.node.Watch(Watch{Buffer: 100})
		ann, bob := h.connectAsync(), h.connectAsync()
		ann.write("A 10 0 k\n")
		synctest.Wait()
		bob.write("A 10 0 k\n")
		synctest.Wait()
		time.Sleep(10 * time.Second)
		synctest.Wait()
		lock, _, _ := h.node.Lock("k")
		if _, err := h.node.ForceRelease("k", lock.Token); err != nil {
			t.Error(err)
		}
		all := []string{"role  active", "granted k", "expired k", "granted k", "forced k"}
		if got := pendingEvents(early); !slices.Equal(got, all) {
			t.Errorf("got %q, want %q", got, all)
		}
		late := h.node.Watch(Watch{Buffer: 100})
		choosy := h.node.Watch(Watch{Wants: func(e *Event) bool { return e.Kind == EventForced }})
		if got := pendingEvents(choosy); !slices.Equal(got, []string{"forced k"}) {
			t.Errorf("filtered watcher: got %q, want only the forced release", got)
		}
		if got := pendingEvents(late); !slices.Equal(got, []string{"role  active", "expired k", "forced k"}) {
			t.Errorf("late watcher: got %q, want the notable events", got)
		}
		late.Close()
		late.Close()
		if err := h.stop(); err != nil {
			t.Error(err)
		}
		for _, w := range []*Watcher{early, late, h.node.Watch(Watch{Buffer: 1})} {
			if got := pendingEvents(w); len(got) == 0 || got[len(got)-1] != "end" || w.Slow() {
				t.Errorf("after the shutdown: got %q, want a regular end", got)
			}
		}
	})
}

// A client can cause expiries as fast as it can acquire.
func TestExpiriesDoNotEvictOtherRecentEvents(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	for range 10 * maxRecent {
		h.node.hub.tell(Event{Kind: EventExpired, Key: "k", Waiters: 1})
	}
	h.node.hub.tell(Event{Kind: EventForced, Key: "k"})
	got := pendingEvents(h.node.Watch(Watch{}))
	if got[0] != "role  active" || got[1] != "expired k" || got[len(got)-1] != "forced k" || len(got) > maxRecent {
		t.Errorf("got %d events %q, want the role, some expiries and the forced release", len(got), got)
	}
}

func TestSlowWatcherIsDropped(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	slow, quick := h.node.Watch(Watch{Buffer: 1}), h.node.Watch(Watch{Buffer: 10 * maxRecent})
	client := h.connect()
	for i := range 2 * maxRecent {
		client.acquire("60", fmt.Sprint(i))
	}
	if got := pendingEvents(slow); got[len(got)-1] != "end" || !slow.Slow() {
		t.Error("the slow watcher was not dropped")
	}
	if got := pendingEvents(quick); len(got) != 2*maxRecent+1 {
		t.Errorf("the other watcher got %d events, want all", len(got))
	}
}

func TestForceRelease(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	holder, next := h.connect(), h.connect()
	holder.acquire("60", "k")
	next.send("A 60 0 k")
	eventually(t, "the acquire waits", func() bool { return h.node.Stats().Waiting == 1 })
	lock, _, _ := h.node.Lock("k")
	if _, err := h.node.ForceRelease("k", lock.Token+1); !errors.Is(err, ErrTaken) {
		t.Errorf("wrong token: got %v, want ErrTaken", err)
	}
	if _, err := h.node.ForceRelease("free", 1); !errors.Is(err, ErrNotHeld) {
		t.Errorf("free key: got %v, want ErrNotHeld", err)
	}
	was, err := h.node.ForceRelease("k", lock.Token)
	if err != nil || was.Token != lock.Token || was.Holder != lock.Holder {
		t.Errorf("ForceRelease = %+v, %v; want the held lock", was, err)
	}
	token := tokenOf(t, next.receive())
	holder.expect(fmt.Sprintf("K %d 60 k", lock.Token), "E K taken k")
	next.expect("R "+token+" k", "R "+token+" k")
	if s := h.node.Stats(); s.Forced != 1 || s.Released != 2 {
		t.Errorf("got %d forced of %d releases, want 1 of 2", s.Forced, s.Released)
	}
	if _, err := NewNode().ForceRelease("k", 1); !errors.Is(err, ErrNotActive) {
		t.Errorf("unstarted node: got %v, want ErrNotActive", err)
	}
}
