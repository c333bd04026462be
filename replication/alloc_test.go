package replication_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/nodetest"
)

// allocFreeClient has no socket and reuses its buffers, so every allocation is the server's.
type allocFreeClient struct {
	nodetest.ScriptedConn
	t     *testing.T
	conn  *session.Conn
	wrote chan struct{}
	line  []byte
	token []byte
}

func newAllocFreeClient(t *testing.T, n *replication.Node, id string) *allocFreeClient {
	c := &allocFreeClient{t: t, wrote: make(chan struct{}, 1)}
	conn, err := n.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	c.conn = conn
	c.send("H " + id + " 1")
	c.expect("H ")
	return c
}

func (c *allocFreeClient) Write(b []byte) (int, error) {
	c.Output = append(c.Output[:0], b...)
	c.wrote <- struct{}{}
	return len(b), nil
}

// send sends a request in which $ stands for the last token received.
func (c *allocFreeClient) send(request string) {
	before, after, has := strings.Cut(request, "$")
	c.line = append(c.line[:0], before...)
	if has {
		c.line = append(append(c.line, c.token...), after...)
	}
	c.line = append(c.line, '\n')
	if c.Input = c.line; !c.conn.Step() {
		c.t.Fatalf("the connection closed after %q", c.line)
	}
}

// expect waits for the server's next write and checks its prefix.
func (c *allocFreeClient) expect(reply string) {
	<-c.wrote
	if !bytes.HasPrefix(c.Output, []byte(reply)) {
		c.t.Fatalf("got %q, want prefix %q", c.Output, reply)
	}
	if at := bytes.LastIndex(c.Output, []byte("A#")); at >= 0 {
		_, token, _ := bytes.Cut(c.Output[at:], []byte(" "))
		token, _, _ = bytes.Cut(token, []byte(" "))
		c.token = append(c.token[:0], token...)
	}
}

// This covers all work for a request except the system calls. It must not run in parallel with
// other tests. The key is longer than one byte because Go does not allocate one-byte strings.
func TestRequestsDoNotAllocate(t *testing.T) {
	t.Run("alone", func(t *testing.T) { requestsDoNotAllocate(t, hosttest.StartedHost(t).Node, 0, func() {}) })
	// Virtual time stands still during the requests, so no heartbeat or other chore allocates meanwhile.
	hosttest.BubbleRun(t, "with a standby", func(t *testing.T) {
		h := hosttest.PatientHost(t)
		standby := hosttest.WithPeer(t, h)
		standby.CatchUp(t, h.Node)
		requestsDoNotAllocate(t, h.Node, 1, func() { standby.Acknowledge(t, h.Node) })
		if h.Node.Status().Position.Index == 0 {
			t.Fatal("the node does not record entries for the standby")
		}
	})
}

// requestsDoNotAllocate checks each kind of request. tombstones is 1 if a rejected release leaves a
// tombstone, which allocates its key. Replies may be only so far ahead of a standby, so keepUp runs between the measurements.
func requestsDoNotAllocate(t *testing.T, n *replication.Node, tombstones float64, keepUp func()) {
	allocates := func(what string, want float64, f func()) {
		t.Helper()
		for range 10 {
			keepUp()
			if got := testing.AllocsPerRun(100, f); got != want {
				t.Errorf("%s: got %v allocations per run, want %v", what, got, want)
			}
		}
	}
	a, b := newAllocFreeClient(t, n, "anna............"), newAllocFreeClient(t, n, "berta...........")
	for what, dialogue := range map[string][][2]string{
		"a free key": {
			{"A#1 30 0 key", "A#1 "}, {"K#2 $ 30 key", "K#2 "}, {"Q#3 key", "Q#3 "}, {"R#4 $ key", "R#4 "},
			{"Q#5 key", "Q#5 0 "},
		},
		"a queue": {
			{"A#1 30 0 key", "A#1 "}, {"A#2 30 0 key", ""}, {"A#3 30 9 key", ""},
			{"C#4 3 key", "C#4 "}, {"R#5 $ key", "R#5 "}, {"R#6 $ key", "R#6 "},
		},
		"refusals": {
			{"A#1 30 0 key", "A#1 "}, {"A#2 30 try key", "T#2 "}, {"K#3 1 30 key", "E#3 K taken "},
			{"R#4 $ key", "R#4 "}, {"K#5 1 30 key", "E#5 K not-held "}, {"A#6 0 0 key", "E#6 A bad-lease "},
			{"A#7 30 0 ", "E#7 A bad-key "},
		},
		"a ping": {{"P#1", "P#1"}},
	} {
		allocates(what, 0, func() {
			for _, line := range dialogue {
				a.send(line[0])
				if line[1] != "" {
					a.expect(line[1])
				}
			}
		})
	}
	allocates("a rejected release", tombstones, func() {
		a.send("R#1 1 key")
		a.expect("E#1 R not-held ")
	})
	a.send("A#1 30 0 key")
	a.expect("A#1 ")
	// The one allocation is the goroutine that writes to the other client.
	allocates("a grant to a waiter", 1, func() {
		b.send("A#1 30 0 key")
		a.send("R#2 $ key")
		a.expect("R#2 ")
		b.expect("A#1 ")
		a, b = b, a
	})
}
