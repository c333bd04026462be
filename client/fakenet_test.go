package client_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"
)

// fakeNet is an in-memory network for client.WithDialer. A dial to an unknown address fails.
type fakeNet struct {
	mu    sync.Mutex
	hosts map[string]*fakeHost
	links []*fakeLink
	dials []dialRecord
	// onLink, if set, can inject faults into a new connection before its first byte.
	onLink func(l *fakeLink)
}

// fakeHost is the listener at an address.
type fakeHost struct {
	mode  dialMode
	serve func(l *fakeLink)
}

// dialMode is how a host responds to a dial.
type dialMode int

const (
	dialAccepted   dialMode = iota
	dialRefused             // the dial fails with ECONNREFUSED
	dialHangs               // the dial blocks until its context ends
	dialBlackholed          // the dial succeeds, but the connection is a black hole
)

type dialRecord struct {
	network, addr string
	at            time.Time
}

var errNoSuchHost = errors.New("no such host")

func newFakeNet() *fakeNet { return &fakeNet{hosts: make(map[string]*fakeHost)} }

// listen calls serve for each connection to addr.
func (n *fakeNet) listen(addr string, serve func(l *fakeLink)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[addr] = &fakeHost{serve: serve}
}

func (n *fakeNet) setDialMode(addr string, mode dialMode) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[addr].mode = mode
}

// acceptAll makes every host accept connections, and reports whether that changed any.
func (n *fakeNet) acceptAll() (changed bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, host := range n.hosts {
		changed = changed || host.mode != dialAccepted
		host.mode = dialAccepted
	}
	return changed
}

// onConnect calls f for every new connection.
func (n *fakeNet) onConnect(f func(l *fakeLink)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.onLink = f
}

// dial is the client's dialer.
func (n *fakeNet) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	host, onLink := n.recordDial(network, addr)
	switch {
	case host == nil:
		return nil, &net.OpError{Op: "dial", Net: network, Err: errNoSuchHost}
	case host.mode == dialRefused:
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	case host.mode == dialHangs:
		<-ctx.Done()
		return nil, ctx.Err()
	}
	l := n.newLink(addr)
	if onLink != nil {
		onLink(l)
	}
	if host.mode == dialBlackholed {
		l.blackhole()
	} else {
		go host.serve(l)
	}
	return l.client, nil
}

// recordDial records a dial and returns a copy of the host.
func (n *fakeNet) recordDial(network, addr string) (*fakeHost, func(*fakeLink)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dials = append(n.dials, dialRecord{network, addr, time.Now()})
	host := n.hosts[addr]
	if host == nil {
		return nil, nil
	}
	was := *host
	return &was, n.onLink
}

func (n *fakeNet) newLink(addr string) *fakeLink {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := newFakeLink(addr, len(n.links))
	n.links = append(n.links, l)
	return l
}

// allLinks returns all connections, including closed ones.
func (n *fakeNet) allLinks() []*fakeLink {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]*fakeLink(nil), n.links...)
}

// link returns a connection by its index.
func (n *fakeNet) link(index int) *fakeLink { return n.allLinks()[index] }

// dialsTo returns when an address was dialled.
func (n *fakeNet) dialsTo(addr string) (at []time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, d := range n.dials {
		if d.addr == addr {
			at = append(at, d.at)
		}
	}
	return at
}

// openLinks returns the connections to addr that are neither broken nor closed by the client. An
// empty addr matches all addresses.
func (n *fakeNet) openLinks(addr string) (open []*fakeLink) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.links {
		if (addr == "" || l.addr == addr) && !l.client.isClosed() && !l.broken() {
			open = append(open, l)
		}
	}
	return open
}

func (l *fakeLink) broken() bool {
	l.down.mu.Lock()
	defer l.down.mu.Unlock()
	return l.down.readErr != nil
}

// reset breaks all connections to an address.
func (n *fakeNet) reset(addr string) {
	for _, l := range n.openLinks(addr) {
		l.reset()
	}
}

// blackhole silently drops all traffic of current and future connections to addr.
func (n *fakeNet) blackhole(addr string) {
	n.setDialMode(addr, dialBlackholed)
	for _, l := range n.openLinks(addr) {
		l.blackhole()
	}
}

// checkClosed fails the test for connections that the client has not closed.
func (n *fakeNet) checkClosed(tb testing.TB) {
	tb.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.links {
		if !l.client.isClosed() {
			tb.Errorf("connection %d to %s was never closed", l.index, l.addr)
		}
	}
}

func (n *fakeNet) allDials() []dialRecord {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]dialRecord(nil), n.dials...)
}
