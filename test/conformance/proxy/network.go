// Package proxy stands between clients and nodes. It records the lines that pass and causes faults.
//
// One mutex guards a whole Network, but no read or write. An event is recorded and its fault
// applied in one step, so a test that has seen an event can rely on the fault.
package proxy

import (
	"crypto/tls"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// The kinds of events.
const (
	Connected    = "connected"
	Disconnected = "disconnected" // by the client
	Sent         = "sent"         // by the client
	Received     = "received"     // from the node
)

// Label identifies a connection.
type Label struct {
	// Node is the number given to Serve, and Conn counts the connections of the Network from 1.
	Node, Conn int
	// Hello is the connection number in the client's H, once it has sent one.
	Hello string
}

// Event is something that a client or a node did.
type Event struct {
	Label
	Kind string
	// Line has no final LF.
	Line string
	At   time.Time
}

// Network is the set of proxies of one test. Set its fields before the first use. Its methods may
// be called concurrently.
type Network struct {
	// Fault returns the action for an event, or nil to let it pass. It must not call the Network.
	Fault func(Event) Action
	// Logf receives all events and faults.
	Logf func(format string, args ...any)

	mu      sync.Mutex
	conns   []*conn
	events  []Event
	closed  bool
	running sync.WaitGroup
}

// Serve passes the connections of listener to a node, in the background, until the caller closes
// listener. With a config, clients must use TLS.
func (n *Network) Serve(listener net.Listener, config *tls.Config, node int, dial func() (net.Conn, error)) {
	n.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			if server, err := dial(); err == nil {
				n.add(newConn(n, node, client, server, config))
			} else {
				client.Close()
			}
		}
	})
}

func (n *Network) add(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns = append(n.conns, c)
	c.Conn = len(n.conns)
	c.handle(Connected, c.toNode, "")
	if n.closed {
		c.abort()
	}
	n.running.Go(c.run)
}

// Events returns all events so far. The caller must not change them.
func (n *Network) Events() []Event {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clip(n.events)
}

// Open counts the selected connections that are open at the client's end, and those among them
// whose H was answered.
func (n *Network) Open(selects func(Label) bool) (open, greeted int) {
	n.each(selects, func(c *conn) {
		if !c.ended {
			open++
			if c.greeted {
				greeted++
			}
		}
	})
	return open, greeted
}

// Used counts the open and the ended connections that have carried a request. A hello alone does not count,
// because a client on a slow machine starts a spare dial, and closes it.
func (n *Network) Used() (open, ended int) {
	used := make(map[int]bool)
	for _, e := range n.Events() {
		if e.Kind == Sent && !strings.HasPrefix(e.Line, "H") {
			used[e.Conn] = true
		}
	}
	n.each(func(l Label) bool { return used[l.Conn] }, func(c *conn) {
		if c.ended {
			ended++
		} else {
			open++
		}
	})
	return open, ended
}

// Apply applies an action to the selected open connections, and reports whether there were any.
func (n *Network) Apply(selects func(Label) bool, action Action) (found bool) {
	n.each(selects, func(c *conn) {
		if !c.ended {
			action(c.toClient, "")
			found = true
		}
	})
	return found
}

// Thaw delivers everything that Freeze and Hold kept back on the selected connections, even if the
// client has closed its end since.
func (n *Network) Thaw(selects func(Label) bool) { n.each(selects, (*conn).thaw) }

func (n *Network) each(selects func(Label) bool, visit func(*conn)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		if selects(c.Label) {
			visit(c)
		}
	}
}

// All selects all connections.
func All(Label) bool { return true }

// Close ends all connections and waits for the goroutines. Close the listeners first.
func (n *Network) Close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.each(All, (*conn).abort)
	n.running.Wait()
}
