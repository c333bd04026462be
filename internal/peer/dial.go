package peer

import (
	"context"
	"errors"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/neterr"
)

// dialler is the goroutine that dials one peer whenever there is no link to it. It also serves the
// links that it makes.
type dialler struct {
	links    *Links
	slot     *slot
	ctx      context.Context // ends when the peer is removed
	stop     context.CancelFunc
	linkDown chan struct{} // signals that the slot has no link, and is to be dialled at once

	// Guarded by Links.mu:
	abort         context.CancelFunc // cancels the connect in progress, or nil
	handshakeDone chan struct{}      // closed when the handshake in progress ends, or nil
	proofSent     bool               // that handshake has reached this node's proof
	backoff       time.Duration      // the next pause if a link ended recently, otherwise 0

	dialEpoch uint64 // the slot's epoch when the last dial began
	outage    outage
	extraTime time.Duration // what the next connect may take beyond Config.Timeout
}

func newDialler(ls *Links, s *slot) *dialler {
	ctx, stop := context.WithCancel(ls.ctx)
	return &dialler{links: ls, slot: s, ctx: ctx, stop: stop, linkDown: make(chan struct{}, 1)}
}

func (d *dialler) run() {
	defer d.end()
	for d.awaitTurn() {
		if !d.attempt() {
			d.sleep(d.pause(), d.linkDown)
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

// firstPause is the pause after the first failed dial that follows the end of a link. It doubles
// until it reaches Config.Redial. Quick retries detect a crash sooner: a dying process accepts
// connections for a moment, and only a refused connection shows that it is gone.
const firstPause = 2 * time.Millisecond

// pause returns how long to wait after a failed dial.
func (d *dialler) pause() time.Duration {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	cfg := d.links.config.Load()
	pause := d.backoff
	if pause == 0 || pause >= cfg.Redial {
		d.backoff = 0
		return cfg.pause()
	}
	d.backoff *= 2
	return pause
}

// linkEnded triggers an immediate dial. The caller holds Links.mu.
func (d *dialler) linkEnded() {
	d.backoff = firstPause
	d.dialNow()
}

// dialNow ends the dialler's pause. The caller holds Links.mu.
func (d *dialler) dialNow() {
	signal(d.linkDown)
	// A connect in progress may be waiting for lost packets, so abort it. A handshake in progress
	// continues, because it may have replaced the link at the peer.
	if d.abort != nil {
		d.abort()
	}
}

// awaitTurn blocks until it is time to dial. It returns false if the peer has been removed.
func (d *dialler) awaitTurn() bool {
	for {
		free, throttled := d.takeTurn()
		switch {
		case d.ctx.Err() != nil:
			return false
		case free && !throttled:
			return true
		case throttled:
			d.sleep(d.links.config.Load().pause(), nil)
		default:
			select {
			case <-d.linkDown:
			case <-d.ctx.Done():
			}
		}
	}
}

// takeTurn reports whether the slot is free, and whether too many short links require a pause.
func (d *dialler) takeTurn() (free, throttled bool) {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	if d.slot.link != nil {
		return false, false
	}
	select {
	case <-d.linkDown:
	default:
	}
	if d.slot.shortLinks > maxShortLinks {
		d.slot.shortLinks = maxShortLinks
		return true, true
	}
	d.dialEpoch = d.slot.epoch
	return true, false
}

// sleep returns after pause, on a signal from wake, or when the peer is removed.
func (d *dialler) sleep(pause time.Duration, wake <-chan struct{}) {
	select {
	case <-time.After(pause):
	case <-wake:
	case <-d.ctx.Done():
	}
}

// attempt dials once and serves the resulting link to its end. It reports whether there was a link.
func (d *dialler) attempt() bool {
	cfg := d.links.config.Load()
	dialCtx, cancelDial := context.WithTimeout(d.ctx, cfg.Timeout+d.extraTime)
	defer cancelDial()
	conn, err := d.connect(dialCtx, cfg)
	d.extraTime = ExtraTime(err)
	if err != nil {
		d.connectionFailed(cfg, err)
		return false
	}
	defer closeNow(conn)

	ctx, cancel := context.WithTimeout(dialCtx, cfg.Timeout) // The handshake needs no extra time.
	defer cancel()
	l, err := d.authenticate(ctx, conn, cfg)
	if err != nil {
		if d.needsTLS(ctx, cfg, conn, err) {
			err = errNeedsTLS
		}
		d.handshakeFailed(cfg, err)
		return false
	}
	cancelDial()
	l.run()
	return true
}

// connect opens the connection. It gives up when ctx ends or when a link to the peer ends.
func (d *dialler) connect(ctx context.Context, cfg *Config) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.setAbort(cancel)
	defer d.setAbort(nil)
	return cfg.Dial(ctx, d.slot.addr)
}

func (d *dialler) setAbort(abort context.CancelFunc) {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	d.abort = abort
}

// setHandshake publishes the handshake in progress, or nil, for Close and awaitOwnDial.
func (d *dialler) setHandshake(done chan struct{}) {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	d.handshakeDone, d.proofSent = done, false
}

// beginProof makes Close wait for the rest of the handshake. It fails once Close has begun.
func (d *dialler) beginProof() error {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	if d.links.closed {
		return ErrClosed
	}
	d.proofSent = true
	return nil
}

// authenticate runs the handshake and registers the link.
func (d *dialler) authenticate(ctx context.Context, conn net.Conn, cfg *Config) (*Link, error) {
	done := make(chan struct{})
	defer close(done)
	d.setHandshake(done)
	defer d.setHandshake(nil)
	if d.hasLink() {
		return nil, errDuplicate // The peer's dial was faster, and its link may already carry a handoff.
	}

	tune(conn)
	release := interrupt(ctx, conn)
	hs := newHandshake(conn, nil, cfg, d.links.incarnation)
	incarnation, err := hs.dial(d.slot.addr, d.beginProof)
	if !release() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, err
	}
	l := newLink(d.links, d.slot.addr, incarnation, true, hs)
	if err := d.links.register(l, cfg.Self); err != nil {
		return nil, err
	}
	return l, nil
}

// hasLink reports whether a link to the peer is up.
func (d *dialler) hasLink() bool {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	return d.slot.link != nil && !d.slot.link.ended()
}

// handshakeFailed logs and reports a failed handshake, unless the link was not wanted anyway.
func (d *dialler) handshakeFailed(cfg *Config, err error) {
	var rejected problem
	switch {
	case errors.Is(err, errDuplicate), errors.Is(err, errAddressTaken),
		errors.Is(err, errReconfigured), errors.Is(err, ErrClosed), d.ctx.Err() != nil:
		return
	case errors.As(err, &rejected):
		d.links.log.peer(cfg.Log, d.slot.addr, rejected, zap.String("self", cfg.Self))
		d.failed(rejected.failure(), err)
	case errors.Is(err, errNotPeer):
		d.links.log.peer(cfg.Log, d.slot.addr, otherProtocol)
		d.failed(Silent, err)
	default:
		d.connectionFailed(cfg, err)
	}
}

// connectionFailed logs and reports an error below the peer protocol. With TLS 1.3, the peer's alert
// about this node's certificate arrives only after Dial has succeeded.
func (d *dialler) connectionFailed(cfg *Config, err error) {
	switch {
	case errors.Is(err, context.Canceled): // This node has aborted the dial, which says nothing about the peer.
	case isTLSRejection(err):
		d.links.log.peer(cfg.Log, d.slot.addr, unreachable, zap.Error(err))
		d.failed(Rejected, err)
	case errors.As(err, new(*net.DNSError)):
		d.logOutage(cfg, err)
		d.failed(Unresolved, err)
	case neterr.IsRefused(err):
		d.logOutage(cfg, err)
		d.failed(Refused, err)
	default:
		d.logOutage(cfg, err)
		d.failed(Silent, err)
	}
}

// failed reports a failed dial to the handler, unless a link has come up since the dial began.
func (d *dialler) failed(reason Failure, err error) {
	d.slot.handlerMu.Lock()
	defer d.slot.handlerMu.Unlock()
	if d.current() {
		d.links.handler.DialFailed(d.slot.addr, reason, err)
	}
}

// current reports whether the result of the last dial is still relevant.
func (d *dialler) current() bool {
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	return d.ctx.Err() == nil && d.slot.link == nil && d.slot.epoch == d.dialEpoch
}
