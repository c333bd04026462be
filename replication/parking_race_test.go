package replication

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// freeze stops the node from deciding until thaw is called.
func (h *host) freeze() (thaw func()) {
	n, c := h.node, &h.node.control
	c.mu.Lock()
	defer c.mu.Unlock()
	n.freezeShards()
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		n.thaw(false)
	}
}

// stalledRetry is a connection that is processing two buffered acquires and is blocked on the shard
// of the first key. The first key is free and the second is held.
type stalledRetry struct {
	host          *host
	conn          *Conn
	client        *caller
	first, second string
	// resume unlocks the shard.
	resume func()
}

func newStalledRetry(t *testing.T) *stalledRetry {
	h := startedHost(t)
	u := &stalledRetry{host: h, client: h.connect()}
	for i := 0; u.first == "" || u.second == ""; i++ {
		// Removing a connection from all shards reaches the second key first.
		key := fmt.Sprintf("key-%d", i)
		switch shardIndex([]byte(key)) {
		case numShards - 1:
			u.first = key
		case 0:
			u.second = key
		}
	}
	h.connect().acquire("30", u.second)
	u.client.call("H anna............ 1")
	u.conn = h.node.clients.byName["anna............"].conns[1]

	thaw := h.freeze()
	u.client.send("A 30 0 "+u.first, "A 30 0 "+u.second)
	eventually(t, "both acquires are buffered", func() bool {
		u.conn.busy.Lock()
		defer u.conn.busy.Unlock()
		return len(u.conn.parked.requests) == 2
	})

	u.conn.busy.Lock()
	thaw()
	s := h.node.shardOf([]byte(u.first))
	s.mu.Lock()
	u.resume = s.mu.Unlock
	u.conn.busy.Unlock()
	eventually(t, "the retry has begun", func() bool {
		free := u.conn.busy.TryLock()
		if free {
			u.conn.busy.Unlock()
		}
		return !free
	})
	return u
}

// leavesNothing fails the test if either key has a waiter, or the first one a holder.
func (u *stalledRetry) leavesNothing(t *testing.T) {
	t.Helper()
	other := u.host.connect()
	other.expect("Q "+u.first, "Q 0 0 0 "+u.first)
	if got := other.call("Q " + u.second); !strings.HasSuffix(got, " 0 "+u.second) {
		t.Errorf("got %q, want no waiter", got)
	}
	u.host.check()
}

func TestGiveUpStopsBufferedRequests(t *testing.T) {
	t.Parallel()
	u := newStalledRetry(t)
	other := u.host.connect()
	other.call("H anna............ 2")
	other.send("X 1")
	eventually(t, "the connection is given up", u.conn.gone.Load)
	u.resume()
	if got := other.receive(); got != "X 1" {
		t.Errorf("got %q, want X 1", got)
	}
	eventually(t, "the handler has ended", func() bool { return len(u.host.node.conns.list()) == 2 })
	u.leavesNothing(t)
}

func TestHangUpStopsBufferedAcquires(t *testing.T) {
	t.Parallel()
	u := newStalledRetry(t)
	u.client.hangUp()
	eventually(t, "the handler noticed the end", u.conn.ends.Load)
	u.resume()
	eventually(t, "the handler has ended", func() bool { return len(u.host.node.conns.list()) == 1 })
	u.leavesNothing(t)
}

// The handler may run before the goroutine that retries buffered requests.
func TestNewRequestDoesNotOvertakeBufferedOne(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	p := h.connect()
	token := p.acquire("30", "k")
	conn, thaw := h.node.conns.list()[0], h.freeze()
	p.send("R " + token + " k")
	eventually(t, "the release is buffered", h.hasBuffered)

	conn.busy.Lock()
	thaw()
	conn.handle(h.node.now(), []byte("A 30 try k"))
	conn.endBatch()
	conn.busy.Unlock()
	if got := p.receive(); got != "R "+token+" k" {
		t.Errorf("got %q, want the release confirmed first", got)
	}
	tokenOf(t, p.receive())
}

// A handler may read the clock and then block while the timer expires requests up to a later time.
func TestRequestBufferedWithStaleTimeExpires(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	p := h.connect()
	p.expect("P", "P")
	h.freeze()
	conn := h.node.conns.list()[0]
	now := h.node.now()
	for range 2 {
		conn.busy.Lock()
		conn.park(now, []byte("A 30 0.01 k"))
		now = conn.parked.armed - 1
		conn.busy.Unlock()
		if got := p.receive(); got != "T k" {
			t.Errorf("got %q, want T", got)
		}
	}
}

// The replies to all buffered requests together may exceed max_outbox.
func TestBufferedRequestsDoNotOverflowOutbox(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"carried out": "A#%d ", "refused": "E#%d A not-ready "} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t)
			h.options.MaxOutbox, h.options.FailureTimeout = 1<<16, time.Second
			h.start()
			sock := dialTCP(t, h.listen())
			p := newCaller(t, sock)
			p.expect("P", "P")
			thaw := h.freeze()
			const acquires = 10_000
			var all strings.Builder
			for i := range acquires {
				fmt.Fprintf(&all, "A#%d 30 60 orders/%d\n", i+1, i+1)
			}
			p.send(strings.TrimSpace(all.String()))
			conn := h.node.conns.list()[0]
			eventually(t, "all acquires are buffered", func() bool {
				conn.busy.Lock()
				defer conn.busy.Unlock()
				return len(conn.parked.requests) == acquires
			})
			if name == "carried out" {
				thaw()
			}
			for i := range acquires {
				if got := p.receive(); !strings.HasPrefix(got, fmt.Sprintf(want, i+1)) {
					t.Fatalf("acquire %d: unexpected reply %q", i+1, got)
				}
			}
		})
	}
}

// A client such as `printf 'R … k\n' | nc` does not wait for the reply.
func TestBufferedReleaseOutlivesClient(t *testing.T) {
	t.Parallel()
	for name, ends := range map[string]func(p *caller, client halfCloser){
		"it ends its side":         func(_ *caller, client halfCloser) { _ = client.CloseWrite() },
		"it is gone":               func(_ *caller, client halfCloser) { _ = client.Close() },
		"its next line is no line": func(p *caller, _ halfCloser) { p.call("please") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := startedHost(t)
			token := h.connect().acquire("30", "k")
			client, server := newPipe()
			h.serve(server)
			p := newCaller(t, client)
			p.expect("P", "P")
			thaw := h.freeze()
			p.send("R " + token + " k")
			eventually(t, "the release is buffered", h.hasBuffered)
			conns := h.node.conns.list()
			conn := conns[slices.IndexFunc(conns, func(c *Conn) bool { return c.parkedBytes() > 0 })]
			ends(p, client)
			eventually(t, "the handler noticed the end", func() bool { return conn.ends.Load() || conn.gone.Load() })
			thaw()
			eventually(t, "the handler has ended", func() bool { return !slices.Contains(h.node.conns.list(), conn) })
			if _, _, held := h.node.Lock("k"); held {
				t.Error("the lock is still held")
			}
		})
	}
}
