package client_test

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// clientTimeout is how long a connection may be silent before its waiters are disconnected.
const clientTimeout = 15 * time.Second

// cluster is a set of fake nodes that share one table, as if replication were perfect.
type cluster struct {
	mu      sync.Mutex
	net     *fakeNet
	nodes   map[string]*node
	table   *table
	history *history
	// active is the address of the active node, or empty if there is none.
	active     string
	generation uint64
	timer      *time.Timer
}

// newCluster starts a node at each address; the first is active.
func newCluster(tb testing.TB, net *fakeNet, addrs ...string) *cluster {
	c := &cluster{
		net: net, nodes: make(map[string]*node), table: newTable(), history: newHistory(tb),
		active: addrs[0], generation: uint64(time.Now().Unix()),
	}
	for _, addr := range addrs {
		c.add(addr)
	}
	return c
}

// add starts one more node.
func (c *cluster) add(addr string) *node {
	n := &node{
		cluster: c, addr: addr, table: c.table,
		sessions: make(map[*session]bool), clients: make(map[string]*clientState),
	}
	c.locked(func() { c.nodes[addr] = n })
	c.net.listen(addr, n.serve)
	return n
}

// locked calls f with c.mu held and then resets the timer.
func (c *cluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
	c.resetTimer()
}

// resetTimer processes the due deadlines and schedules the next. c.mu must be held.
func (c *cluster) resetTimer() {
	if c.timer != nil {
		c.timer.Stop()
	}
	if next := c.expire(); next >= 0 {
		c.timer = time.AfterFunc(next, func() { c.locked(func() {}) })
	}
}

// expire processes the due deadlines and returns the time until the next, or -1.
func (c *cluster) expire() (next time.Duration) {
	next = -1
	for _, t := range c.tables() {
		if soon := t.expire(); soon >= 0 && (next < 0 || soon < next) {
			next = soon
		}
	}
	return next
}

// tables returns the shared table and the tables of split-off nodes.
func (c *cluster) tables() []*table {
	tables := []*table{c.table}
	for _, n := range c.nodes {
		if n.table != c.table {
			tables = append(tables, n.table)
		}
	}
	return tables
}

// timeOutSession disconnects the waiters of a silent connection.
func (c *cluster) timeOutSession(s *session) {
	c.locked(func() { s.node.table.disconnect(s) })
}

func (c *cluster) hookOf(n *node) hook {
	c.mu.Lock()
	defer c.mu.Unlock()
	return n.onRequest
}

// intercept sets the hook of the node at addr, or of all nodes if addr is empty.
func (c *cluster) intercept(addr string, f hook) {
	c.locked(func() {
		for _, n := range c.nodes {
			if addr == "" || n.addr == addr {
				n.onRequest = f
			}
		}
	})
}

// activate makes the node at addr active and sends a notice on every connection.
func (c *cluster) activate(addr string) {
	c.activateSilently(addr)
	c.locked(func() {
		for _, n := range c.nodes {
			n.notice(addr, c.generation)
		}
	})
}

// activateSilently makes the node at addr active, or no node if addr is empty. It sends no notice.
// Waiters must resend their acquires.
func (c *cluster) activateSilently(addr string) {
	c.locked(func() {
		c.active = addr
		c.generation++
		c.table.disconnectAll()
	})
}

// splitOff makes a node active in the given generation with an empty table of its own, as in a
// partition.
func (c *cluster) splitOff(addr string, generation uint64) *table {
	t := newTable()
	c.locked(func() {
		t.token = c.table.token + 1<<32
		n := c.nodes[addr]
		n.splitGeneration, n.table = generation, t
	})
	return t
}

// stop refuses new connections to a node and resets the open ones.
func (c *cluster) stop(addr string) {
	c.net.setDialMode(addr, dialRefused)
	c.net.reset(addr)
}

// start makes a stopped node accept connections again.
func (c *cluster) start(addr string) { c.net.setDialMode(addr, dialAccepted) }

// shutDown closes every connection, including black holes.
func (c *cluster) shutDown() {
	for _, l := range c.net.allLinks() {
		_ = l.server.Close()
	}
	c.locked(func() {})
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil {
		c.timer.Stop()
	}
}

// broadcast sends a line on every connection to a node.
func (c *cluster) broadcast(addr, line string) {
	c.locked(func() {
		for s := range c.nodes[addr].sessions {
			s.send(line)
		}
	})
}

// holder returns the token that holds a key and how many acquires wait for it.
func (c *cluster) holder(key string) (token uint64, waiters int) {
	c.locked(func() {
		if l := c.table.locks[key]; l != nil {
			token, waiters = l.token, len(l.queue)
		}
	})
	return token, waiters
}

// grants returns the number of grants so far.
func (c *cluster) grants() (n int) {
	c.locked(func() { n = c.table.granted })
	return n
}

// hold grants key to another client.
func (c *cluster) hold(key string, lease time.Duration) (token uint64) {
	c.locked(func() {
		l := c.table.lockOf(key)
		c.table.hold(l, acquireID{"other client", 0}, lease)
		token = l.token
	})
	return token
}

// free releases key, whichever client holds it.
func (c *cluster) free(key string) {
	c.locked(func() {
		l := c.table.lockOf(key)
		c.table.free(l)
		c.table.grantNext(l)
		c.table.deleteIfIdle(l)
	})
}

// describeLocks returns one line for each key that has a holder or a waiter.
func (c *cluster) describeLocks() (text string) {
	c.locked(func() {
		for _, t := range c.tables() {
			for _, l := range t.locks {
				text += fmt.Sprintf("key %q: token %d of %v, %d waiting\n", l.key, l.token, l.owner, len(l.queue))
			}
		}
	})
	return text
}
