package relay

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// Dialer opens streams to the active node. The zero value is ready, and safe for concurrent use.
type Dialer struct {
	lastID atomic.Uint64

	mu     sync.Mutex
	config peer.Config
	// active is empty unless another node is known to be active.
	active  string
	stopped bool
	relays  map[string]*outgoing
	// failed is the latest dial, if it has failed.
	failed *outgoing
	// spares has up to one relay for each peer that waits for the next question. It may have ended.
	spares map[string]*mux
}

// Configure sets how later relays are dialled.
func (d *Dialer) Configure(config peer.Config) {
	config.Peers = slices.DeleteFunc(slices.Clone(config.Peers), func(addr string) bool { return addr == config.Self })
	d.mu.Lock()
	defer d.mu.Unlock()
	d.config = config
	d.endSpares(config.Peers)
}

// Follow applies a new service status. It ends the streams to a former active node, which may be
// frozen or cut off, as soon as the next one is known. It does not block.
func (d *Dialer) Follow(status service.Status) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.active = status.Active
	if status.Mode != service.Deciding && status.Mode != service.Redirecting {
		return
	}
	for _, r := range d.relays {
		if r.addr != d.active {
			d.drop(r)
		}
	}
}

// Stop notes that the node has stopped. Its front ends may still be finishing their requests, so Dial
// keeps working. From now on a relay ends with its last stream.
func (d *Dialer) Stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopped = true
	d.endSpares(nil)
	for _, r := range d.relays {
		if r.users == 0 {
			d.drop(r)
		}
	}
}

// Dial opens a stream for the client at addr. It returns nil and no error if this node should serve
// the client itself, because it knows no other active node.
func (d *Dialer) Dial(ctx context.Context, addr netip.AddrPort, certificate access.Certificate) (net.Conn, error) {
	for {
		r, peers, stopped := d.route()
		switch {
		case stopped:
			return d.search(ctx, peers, addr, certificate)
		case r == nil:
			return nil, nil
		}
		conn, err := d.openClient(ctx, r, addr, certificate)
		if err == nil || ctx.Err() != nil || d.follows(r.addr) {
			return conn, err
		}
	}
}

// route returns the relay to the active node, if there is one, with one more user. A stopped node
// gets its peers instead.
func (d *Dialer) route() (r *outgoing, peers []string, stopped bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.active != "" && !d.stopped {
		r = d.useLocked(d.active)
	}
	return r, d.config.Peers, d.stopped
}

func (d *Dialer) follows(addr string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.active == addr
}

// search asks all peers which of them is active, because a stopped node has no links to learn it from.
func (d *Dialer) search(ctx context.Context, peers []string, addr netip.AddrPort, certificate access.Certificate) (net.Conn, error) {
	if len(peers) == 0 {
		return nil, env.ErrStopped
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	found := make(chan *outgoing, len(peers))
	for _, peerAddr := range peers {
		r := d.use(peerAddr)
		defer d.release(r)
		go func() {
			if !d.isActive(ctx, r) {
				r = nil
			}
			found <- r
		}()
	}
	for range peers {
		if r := <-found; r != nil {
			return d.openClient(ctx, d.use(r.addr), addr, certificate)
		}
	}
	return nil, errors.New("this node has stopped, and no other node answers as the active one")
}

func (d *Dialer) isActive(ctx context.Context, r *outgoing) bool {
	s, err := d.open(ctx, r, header{Probe: true}, func() {})
	if err != nil {
		return false
	}
	defer func() { _ = s.Close() }()
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	n, _ := s.Read(make([]byte, 1))
	return n == 1
}

// openClient opens a stream on r, and takes over the caller's use of r.
func (d *Dialer) openClient(ctx context.Context, r *outgoing, addr netip.AddrPort, certificate access.Certificate) (net.Conn, error) {
	encoded, err := clientcert.Encode(certificate)
	var s *stream
	if err == nil {
		s, err = d.open(ctx, r, header{Addr: addr, Certificate: encoded}, func() { d.release(r) })
	}
	if err != nil {
		d.release(r)
		return nil, fmt.Errorf("connecting to the active node %s: %w", r.addr, err)
	}
	return s, nil
}

func (d *Dialer) open(ctx context.Context, r *outgoing, h header, onClose func()) (*stream, error) {
	select {
	case <-r.ready:
	case <-ctx.Done():
		return nil, cmp.Or(r.earlier, ctx.Err()) // A caller that retries until its deadline needs the cause.
	}
	if r.err != nil {
		return nil, r.err
	}
	s, err := r.mux.add(d.lastID.Add(1), r.mux.conn.RemoteAddr(), onClose)
	if err != nil {
		return nil, err
	}
	encoded, _ := json.Marshal(h)            // Its fields cannot fail.
	_ = r.mux.send(frameOpen, s.id, encoded) // After an error, the stream has ended too.
	return s, nil
}
