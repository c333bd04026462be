package relay

import (
	"context"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
)

// failurePause delays the error of a failed dial. A failover often completes meanwhile, and all
// callers within the pause share one attempt.
const failurePause = 200 * time.Millisecond

// outgoing is a relay to one peer, from the start of its dial.
type outgoing struct {
	addr string
	// ready is closed when either mux or err is set.
	ready chan struct{}
	mux   *mux
	err   error
	// earlier is the error of the dial just before this one, if that went to the same peer.
	earlier error
	// cancel ends the dial or the relay.
	cancel context.CancelFunc
	// users counts the open and awaited streams. It is guarded by Dialer.mu.
	users int
}

// use returns the relay to a peer, and dials it if necessary. Pair each call with release.
func (d *Dialer) use(addr string) *outgoing {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.useLocked(addr)
}

func (d *Dialer) useLocked(addr string) *outgoing {
	if d.relays == nil {
		d.relays = make(map[string]*outgoing)
	}
	r := d.relays[addr]
	if r == nil {
		ctx, cancel := context.WithCancel(context.Background())
		r = &outgoing{addr: addr, ready: make(chan struct{}), cancel: cancel}
		if d.failed != nil && d.failed.addr == addr {
			r.earlier = d.failed.err
		}
		d.failed, d.relays[addr] = nil, r
		go d.run(ctx, r, d.config)
	}
	r.users++
	return r
}

func (d *Dialer) release(r *outgoing) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r.users--; r.users == 0 && d.stopped {
		d.drop(r)
	}
}

// drop ends a relay, so that the next stream dials again. The caller holds mu.
func (d *Dialer) drop(r *outgoing) {
	r.cancel()
	if d.relays[r.addr] == r {
		delete(d.relays, r.addr)
	}
}

// run dials a relay and serves it until it ends.
func (d *Dialer) run(ctx context.Context, r *outgoing, config peer.Config) {
	drop := func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.drop(r); r.err != nil {
			d.failed = r
		}
	}
	config.Timeout += peer.ExtraTime(r.earlier)
	conn, err := peer.DialRelay(ctx, config, r.addr)
	if err != nil {
		select {
		case <-time.After(failurePause):
		case <-ctx.Done():
		}
		r.err = err
		drop()
		close(r.ready)
		return
	}
	r.mux = newMux(conn)
	close(r.ready)
	context.AfterFunc(ctx, r.mux.close)
	go r.mux.run(func(uint64, []byte) {})
	<-r.mux.ended
	drop()
}
