package peer

import (
	"bufio"
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"go.uber.org/zap"
)

// dialler dials one peer whenever there is no link to it. What it dials it also
// serves, so it is one goroutine.
type dialler struct {
	links *Links
	slot  *slot
	ctx   context.Context // ends when the peer is to be dialled no more
	stop  context.CancelFunc
	free  chan struct{} // one place: the slot's link has ended

	// Guarded by Links.mu:
	abort   context.CancelFunc // of the connection being made, or nil
	shaking chan struct{}      // closed when the handshake in progress is over, or nil
	proving bool               // that handshake has got as far as this node's proof
	brief   time.Duration      // the next pause, if a link has ended lately; else 0

	turn   uint64 // the slot's claims when the last dial began
	outage outage
}

func newDialler(ls *Links, s *slot) *dialler {
	ctx, stop := context.WithCancel(ls.ctx)
	return &dialler{links: ls, slot: s, ctx: ctx, stop: stop, free: make(chan struct{}, 1)}
}

func (d *dialler) run() {
	defer d.end()
	for d.await() {
		if !d.attempt() {
			d.rest(d.pause(), d.free)
		}
	}
}

func (d *dialler) end() {
	d.stop()
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	d.slot.diallers--
	d.links.forget(d.slot)
}

// firstPause is the pause after the first dial that fails when a link has ended. Each
// one after it is twice as long, until they are as usual. While the process of a peer
// dies its listener still takes connections for a moment, and only a refusal says that
// it is gone.
const firstPause = 2 * time.Millisecond

// pause is how long to wait after a dial that failed.
func (d *dialler) pause() time.Duration {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	set := d.links.settings.Load()
	pause := d.brief
	if pause == 0 || pause >= set.redial {
		d.brief = 0
		return set.pause()
	}
	d.brief *= 2
	return pause
}

// linkEnded makes it dial at once. It is called with Links.mu held.
func (d *dialler) linkEnded() {
	d.brief = firstPause
	select {
	case d.free <- struct{}{}:
	default:
	}
	// A connection that is still being made is left from before the link, and may
	// be waiting for packets that were lost long ago. One whose handshake has begun
	// may be what replaced the link at the other side: it goes on.
	if d.abort != nil {
		d.abort()
	}
}

// await returns when it is time to dial, or false when it is not any more.
func (d *dialler) await() bool {
	for {
		taken, hasty := d.takeTurn()
		switch {
		case d.ctx.Err() != nil:
			return false
		case taken && !hasty:
			return true
		case hasty:
			d.rest(d.links.settings.Load().pause(), nil)
		default:
			select {
			case <-d.free:
			case <-d.ctx.Done():
			}
		}
	}
}

// takeTurn says whether there is no link, and whether to wait nevertheless.
func (d *dialler) takeTurn() (taken, hasty bool) {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	if d.slot.link != nil {
		return false, false
	}
	select {
	case <-d.free:
	default:
	}
	if d.slot.hasty > maxHasty {
		d.slot.hasty = maxHasty
		return true, true
	}
	d.turn = d.slot.claims
	return true, false
}

// rest waits for the pause between two dials, or until a link has ended.
func (d *dialler) rest(pause time.Duration, free <-chan struct{}) {
	over := time.NewTimer(pause)
	defer over.Stop()
	select {
	case <-over.C:
	case <-free:
	case <-d.ctx.Done():
	}
}

// attempt dials once. If that makes a link it serves it to its end, and returns
// true.
func (d *dialler) attempt() bool {
	set := d.links.settings.Load()
	ctx, cancel := context.WithTimeout(d.ctx, set.timeout)
	defer cancel()
	conn, err := d.connect(ctx, set)
	if err != nil {
		why := Silent
		if errors.Is(err, syscall.ECONNREFUSED) {
			why = Refused
		}
		d.notice(set, err)
		d.failed(why, err)
		return false
	}
	defer closeNow(conn)
	shaken := d.shake()
	l, err := d.link(ctx, conn, set)
	shaken()
	if err != nil {
		d.handshakeFailed(set, err)
		return false
	}
	cancel()
	l.run()
	return true
}

// connect makes the connection. It gives up when ctx ends, or when a link to the
// peer does.
func (d *dialler) connect(ctx context.Context, set *settings) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.setAbort(cancel)
	defer d.setAbort(nil)
	return set.dial(ctx, d.slot.addr)
}

func (d *dialler) setAbort(abort context.CancelFunc) {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	d.abort = abort
}

// shake tells others that a handshake is in progress, until the function it returns
// is called.
func (d *dialler) shake() (shaken func()) {
	over := make(chan struct{})
	d.setShaking(over)
	return func() {
		d.setShaking(nil)
		close(over)
	}
}

func (d *dialler) setShaking(over chan struct{}) {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	d.shaking, d.proving = over, false
}

// beginProof makes Close wait for the rest of the handshake. It fails once Close has begun.
func (d *dialler) beginProof() error {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	if d.links.closed {
		return ErrClosed
	}
	d.proving = true
	return nil
}

// link makes a link out of the connection.
func (d *dialler) link(ctx context.Context, conn net.Conn, set *settings) (*Link, error) {
	tune(conn)
	release := interrupt(ctx, conn)
	hs := handshake{conn: conn, in: bufio.NewReaderSize(conn, maxLine), set: set, mine: d.links.incarnation}
	incarnation, err := hs.dial(d.slot.addr, d.beginProof)
	if !release() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, err
	}
	l := newLink(d.links, d.slot.addr, incarnation, true, conn, hs.in)
	if err := d.links.claim(l, set.self); err != nil {
		return nil, err
	}
	return l, nil
}

// handshakeFailed sorts out a handshake that came to nothing.
func (d *dialler) handshakeFailed(set *settings, err error) {
	var rejected *rejection
	switch {
	case errors.Is(err, errDuplicate), errors.Is(err, errTaken), errors.Is(err, errMoved), errors.Is(err, ErrClosed), d.ctx.Err() != nil:
		return
	case errors.As(err, &rejected):
		d.links.reports.peer(set.log, d.slot.addr, rejected.sentence, zap.String("self", set.self))
		d.failed(rejected.failure(), err)
		return
	case errors.Is(err, errNotPeer):
		d.links.reports.peer(set.log, d.slot.addr, sentenceNotPeer)
	default:
		d.notice(set, err)
	}
	d.failed(Silent, err)
}

// failed reports a failed dial, unless there is, or was since it began, a link.
func (d *dialler) failed(why Failure, err error) {
	d.slot.calls.Lock()
	defer d.slot.calls.Unlock()
	if d.current() {
		d.links.handler.DialFailed(d.slot.addr, why, err)
	}
}

// current holds as long as the last dial is news.
func (d *dialler) current() bool {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	return d.ctx.Err() == nil && d.slot.link == nil && d.slot.claims == d.turn
}

// dialTCP is the Dial of a Config that has none.
func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	var dialler net.Dialer
	return dialler.DialContext(ctx, "tcp", addr)
}

// tune has a dead host noticed in the end, and small frames sent at once.
func tune(conn net.Conn) {
	if tcp, ok := innermost(conn).(*net.TCPConn); ok {
		_ = tcp.SetKeepAlive(true)
		_ = tcp.SetNoDelay(true)
	}
}

// closeNow closes without the goodbye of TLS, which would wait for a peer that does
// not read.
func closeNow(conn net.Conn) {
	_ = innermost(conn).Close()
	_ = conn.Close()
}

// innermost is the connection inside TLS and the like.
func innermost(conn net.Conn) net.Conn {
	for range 8 {
		wrapped, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		conn = wrapped.NetConn()
	}
	return conn
}
