package session

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// stalledRetry is a connection that is processing two buffered acquires and is blocked on the shard
// of the first key. The first key is free and the second is held.
type stalledRetry struct {
	server        *harness
	conn          *Conn
	client        *nodetest.Caller
	first, second string
	// resume unlocks the shard.
	resume func()
}

func newStalledRetry(t *testing.T) *stalledRetry {
	h := newHarness(t)
	r := &stalledRetry{server: h}
	r.client, r.conn = h.serve(nodetest.Pipe())
	for i := 0; r.first == "" || r.second == ""; i++ {
		// Removing a connection from all shards reaches the second key first.
		key := fmt.Sprintf("key-%d", i)
		switch h.Shards.Of([]byte(key)).Index() {
		case shards.Count - 1:
			r.first = key
		case 0:
			r.second = key
		}
	}
	h.connect().Acquire("30", r.second)
	r.client.Call("H anna............ 1")

	h.freeze()
	r.client.Send("A 30 0 "+r.first, "A 30 0 "+r.second)
	h.awaitBuffered(r.conn, 2)

	r.conn.requestMu.Lock()
	h.thaw()
	s := h.Shards.Of([]byte(r.first))
	s.Lock(0)
	r.resume = s.Unlock
	r.conn.requestMu.Unlock()
	poll.Until(t, "the retry has begun", func() bool {
		free := r.conn.requestMu.TryLock()
		if free {
			r.conn.requestMu.Unlock()
		}
		return !free
	})
	return r
}

// leavesNothing fails the test if either key has a waiter, or the first one a holder.
func (r *stalledRetry) leavesNothing(t *testing.T) {
	t.Helper()
	other := r.server.connect()
	other.Expect("Q "+r.first, "Q 0 0 0 "+r.first)
	if got := other.Call("Q " + r.second); !strings.HasSuffix(got, " 0 "+r.second) {
		t.Errorf("got %q, want no waiter", got)
	}
	r.server.check()
}

func TestGiveUpStopsBufferedRequests(t *testing.T) {
	t.Parallel()
	r := newStalledRetry(t)
	other := r.server.connect()
	other.Call("H anna............ 2")
	other.Send("X 1")
	r.server.awaitState(r.conn, closed)
	r.resume()
	if got := other.Receive(); got != "X 1" {
		t.Errorf("got %q, want X 1", got)
	}
	r.server.awaitConns(2)
	r.leavesNothing(t)
}

func TestHangUpStopsBufferedAcquires(t *testing.T) {
	t.Parallel()
	r := newStalledRetry(t)
	r.client.HangUp()
	r.server.awaitState(r.conn, closing)
	r.resume()
	r.server.awaitConns(1)
	r.leavesNothing(t)
}

// The handler may run before the goroutine that retries buffered requests.
func TestNewRequestDoesNotOvertakeBufferedOne(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	c, conn := h.serve(nodetest.Pipe())
	token := c.Acquire("30", "k")
	h.freeze()
	c.Send("R " + token + " k")
	h.awaitBuffered(conn, 1)

	conn.requestMu.Lock()
	h.thaw()
	conn.dispatch(h.Env.Now(), []byte("A 30 try k"))
	conn.endBatch()
	conn.requestMu.Unlock()
	if got := c.Receive(); got != "R "+token+" k" {
		t.Errorf("got %q, want the release confirmed first", got)
	}
	nodetest.TokenOf(t, c.Receive())
}

// A handler may read the clock and then block while the timer expires requests up to a later time.
func TestRequestBufferedWithStaleTimeExpires(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	c, conn := h.serve(nodetest.Pipe())
	c.Expect("P", "P")
	h.freeze()
	now := h.Env.Now()
	for range 2 {
		conn.requestMu.Lock()
		conn.addBuffered(now, &wire.Request{Op: wire.OpAcquire, Lease: 30 * time.Second, Wait: 10 * time.Millisecond, Key: []byte("k")})
		now = conn.buffer.alarmAt - 1
		conn.requestMu.Unlock()
		if got := c.Receive(); got != "E A not-ready k" {
			t.Errorf("got %q, want not-ready", got)
		}
	}
}

func TestResentAcquireWhoseWaitEndedInTheBufferGetsItsGrant(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	c, conn := h.serve(nodetest.Pipe())
	c.Call("H anna............ 1")
	granted := c.Call("A#1 30 0 k")

	conn.requestMu.Lock()
	conn.addBuffered(h.Env.Now().Add(-time.Second), &wire.Request{Op: wire.OpAcquire, Tag: 1, Lease: 30 * time.Second, Wait: time.Millisecond, Key: []byte("k")})
	conn.requestMu.Unlock()
	if got := c.Receive(); got != granted {
		t.Errorf("got %q, want %q", got, granted)
	}
}

// The replies to all buffered requests together may exceed max_outbox.
func TestBufferedRequestsDoNotOverflowOutbox(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"processed": "A#%d ", "rejected": "E#%d A not-ready "} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHarness(t)
			h.configure(func(o *config.Options) { o.MaxOutbox, o.FailureTimeout = 1<<16, time.Hour })
			c, conn := h.serve(nodetest.TCPPair(t))
			c.Expect("P", "P")
			h.freeze()
			const acquires = 10_000
			var all strings.Builder
			for i := range acquires {
				fmt.Fprintf(&all, "A#%d 30 60 orders/%d\n", i+1, i+1)
			}
			c.Send(strings.TrimSpace(all.String()))
			h.awaitBuffered(conn, acquires)
			if name == "processed" {
				h.thaw()
			} else {
				h.configure(func(o *config.Options) { o.FailureTimeout = time.Nanosecond })
				h.served.Go(h.RetryBuffered)
			}
			for i := range acquires {
				if got := c.Receive(); !strings.HasPrefix(got, fmt.Sprintf(want, i+1)) {
					t.Fatalf("acquire %d: unexpected reply %q", i+1, got)
				}
			}
		})
	}
}

// A client such as `printf 'R … k\n' | nc` does not wait for the reply.
func TestBufferedReleaseOutlivesClient(t *testing.T) {
	t.Parallel()
	for name, ends := range map[string]func(c *nodetest.Caller, client *nodetest.PipeEnd){
		"half-close":     func(_ *nodetest.Caller, client *nodetest.PipeEnd) { _ = client.CloseWrite() },
		"hang-up":        func(_ *nodetest.Caller, client *nodetest.PipeEnd) { _ = client.Close() },
		"malformed line": func(c *nodetest.Caller, _ *nodetest.PipeEnd) { c.Call("please") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHarness(t)
			token := h.connect().Acquire("30", "k")
			client, server := nodetest.Pipe()
			c, conn := h.serve(client, server)
			c.Expect("P", "P")
			h.freeze()
			c.Send("R " + token + " k")
			h.awaitBuffered(conn, 1)
			ends(c, client)
			h.awaitState(conn, closing)
			h.thaw()
			h.awaitConns(1)
			if _, _, held := h.Shards.Inspect("k"); held {
				t.Error("the lock is still held")
			}
		})
	}
}

func TestBufferedRenewalStaysFinal(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	client, conn := h.serve(nodetest.Pipe())
	token := client.Acquire("3600", "k")

	h.freeze()
	client.Send("K+final " + token + " 600 k")
	h.awaitBuffered(conn, 1)
	h.thaw()

	poll.Until(t, "the lease is final", func() bool {
		lock, _, _ := h.Shards.Inspect("k")
		return lock.Final
	})
}

func TestBufferedExtensionDoesNotShorten(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	client, conn := h.serve(nodetest.Pipe())
	token := client.Acquire("3600", "k")

	h.freeze()
	client.Send("K+extend+final " + token + " 600 k")
	h.awaitBuffered(conn, 1)
	h.thaw()

	poll.Until(t, "the lease is renewed, and still long", func() bool {
		lock, _, _ := h.Shards.Inspect("k")
		return lock.Final && lock.Left.Seconds() > 600
	})
}

// On a busy machine, a request often arrives between the time of an alarm and its call.
func TestNewRequestDoesNotPostponeARetryThatIsDue(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	c, conn := h.serve(nodetest.Pipe())
	c.Expect("P", "P")

	conn.requestMu.Lock()
	defer conn.requestMu.Unlock()
	due := h.Env.Now().Add(time.Hour)
	conn.retryBy(h.Env.Now(), due)
	conn.retryBy(due, due.Add(time.Second))
	if late := conn.buffer.alarmAt.Since(due); late != 0 {
		t.Errorf("the retry was postponed by %s", late)
	}
}
