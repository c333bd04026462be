package replication

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/peer"
)

// Check verifies the invariants of the tables, and that the node's counters equal the keys,
// waiters, connections and parked requests that they count. It may be called while clients are at
// work. It stops all shards and visits every lock, so it is for tests.
func (n *Node) Check() error {
	errs := []error{n.checkTables(), n.conns.check(), n.clients.check(), n.hold.check()}
	for _, c := range n.conns.list() {
		errs = append(errs, c.checkParked())
	}
	return errors.Join(errs...)
}

// CheckIdle is [Node.Check] for a node whose clients have all disconnected. It also verifies that
// they left nothing behind but locks and repeatable acquires. A node that has ended must have no
// watcher, link or timer either. It is for tests, which poll it unless every call of [Node.Serve]
// for a client has returned.
func (n *Node) CheckIdle() error {
	n.lifecycle.Lock()
	defer n.lifecycle.Unlock()
	errs := []error{
		n.Check(),
		leaked("connections", n.conns.count()),
		leaked("connections that are being turned away", int(n.away.Load())),
		leaked("connected clients", n.clients.connected()),
		leaked("connections that wait for the audit trail", n.trail.countHeldUp()),
		leaked("waiters of closed connections", n.countConnectedWaiters()),
		leaked("bytes of parked requests", int(n.memory.taken[memoryOfRequests].Load())),
		leaked("bytes of replies", int(n.memory.taken[memoryOfReplies].Load())),
		leaked("bytes of held-back replies", n.hold.backlog()),
	}
	if n.phase == ended {
		errs = append(errs, leaked("watchers", n.hub.count()), leaked("links", n.countLinks()), leaked("timers", n.countTimers()))
	}
	return errors.Join(errs...)
}

func leaked(what string, count int) error {
	if count != 0 {
		return fmt.Errorf("no-leak: %s: %d left, want 0", what, count)
	}
	return nil
}

func miscounted(what string, counter, actual int) error {
	if counter != actual {
		return fmt.Errorf("no-leak: %s: the counter is %d, want %d", what, counter, actual)
	}
	return nil
}

func (n *Node) checkTables() error {
	for i := range n.shards {
		n.shards[i].mu.Lock()
		defer n.shards[i].mu.Unlock()
	}
	keys := 0
	for i := range n.shards {
		if err := n.shards[i].table.Check(); err != nil {
			return err
		}
		keys += n.shards[i].countKeys()
	}
	return errors.Join(miscounted("keys", int(n.quota.used.Load()), keys), n.identities.check(n.shards[:]))
}

// countKeys counts the keys that are held or waited for. It is called with the mutex held.
func (s *shard) countKeys() (keys int) {
	if s.table.Waiting() == 0 {
		return s.table.Held()
	}
	var last []byte
	see := func(key []byte) { // A snapshot has the records of one key together.
		if keys == 0 || !bytes.Equal(key, last) {
			keys++
			last = append(last[:0], key...)
		}
	}
	s.table.Snapshot(s.latest, func(h *lockcore.Held) { see(h.Key) }, func(w *lockcore.Waiting) { see(w.Key) })
	return keys
}

// countConnectedWaiters counts the waiters that could be granted a key. It skips shards with
// departed connections, because those remove their waiters before the next decision.
func (n *Node) countConnectedWaiters() (count int) {
	for i := range n.shards {
		s := &n.shards[i]
		s.mu.Lock()
		if len(s.departed) == 0 && s.table.Waiting() > 0 {
			s.table.Snapshot(s.latest, func(*lockcore.Held) {}, func(w *lockcore.Waiting) {
				if !w.Away {
					count++
				}
			})
		}
		s.mu.Unlock()
	}
	return count
}

func (cs *conns) check() error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	var leaving, clients, visitors, seats int
	networks := make(map[string]int)
	for e := cs.open.Front(); e != nil; e = e.Next() {
		c := e.Value.(*Conn)
		networks[c.network]++
		switch {
		case c.leaving:
			leaving++
		case c.seat != nil:
			clients++
		default:
			visitors++
		}
	}
	if !maps.Equal(cs.networks, networks) {
		return fmt.Errorf("no-leak: connections by network: the counters are %v, want %v", cs.networks, networks)
	}
	for _, a := range cs.accounts {
		seats += a.conns.Len()
	}
	return errors.Join(
		miscounted("closing connections", cs.leaving, leaving),
		miscounted("connections of clients", cs.clients, clients),
		miscounted("connections of identities", seats, clients),
		miscounted("connections of visitors", cs.visitors(), visitors),
		miscounted("bytes of connections", int(cs.memory.taken[memoryOfConns].Load()), cs.open.Len()*connBytes),
	)
}

func (c *Conn) checkParked() error {
	c.busy.Lock()
	defer c.busy.Unlock()
	size := 0
	for i := range c.parked.requests {
		size += c.parked.requests[i].size()
	}
	if size <= fewBytes && c.parked.told != 0 || size > fewBytes && int(c.parked.told) != size {
		return fmt.Errorf("no-leak: %d bytes of memory are taken for %d bytes of parked requests", c.parked.told, size)
	}
	return miscounted("bytes of parked requests", c.parked.bytes, size)
}

// check verifies that the sweep will forget every client without a connection.
func (cs *clients) check() error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	absent := 0
	for _, c := range cs.byName {
		if len(c.conns) == 0 {
			absent++
		}
	}
	return miscounted("absent clients", cs.absent.Len(), absent)
}

func (cs *clients) connected() int {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.byName) - cs.absent.Len()
}

// check verifies that no connection waits for an acknowledgement that has arrived.
func (h *hold) check() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range h.waiting {
		if acked := h.acked.Load(); w.number <= acked {
			return fmt.Errorf("no-stall: a reply waits for entry %d, and entry %d is acknowledged", w.number, acked)
		}
	}
	return nil
}

// backlog returns how many bytes of replies wait for standbys.
func (h *hold) backlog() (size int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range h.waiting {
		size += w.conn.out.backlog()
	}
	return size
}

func (t *trail) countHeldUp() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.heldUp)
}

func (h *hub) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.watchers)
}

// countLinks counts the links over the network. A simulation need not report the end of its own.
func (n *Node) countLinks() (count int) {
	for wire := range n.pulling.Range {
		if _, is := wire.(*peer.Link); is {
			count++
		}
	}
	return count
}

// countTimers counts the running timers of a node that has ended.
func (n *Node) countTimers() (count int) {
	see := func(t Timer) {
		// Only Stop tells whether a timer runs. Reset lets the next check find it again.
		if t != nil && t.Stop() {
			t.Reset(time.Hour)
			count++
		}
	}
	n.control.mu.Lock()
	defer n.control.mu.Unlock()
	see(n.control.timer)
	see(n.reunion.timer)
	for i := range n.shards {
		s := &n.shards[i]
		s.mu.Lock()
		see(s.timer)
		s.mu.Unlock()
	}
	return count
}
