package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/caddylock/caddylock/internal/arrivals"
)

// maxHandshakes bounds concurrent accepted handshakes, since each stalled one costs a goroutine.
const maxHandshakes = 64

var (
	errBusy          = errors.New("too many concurrent handshakes")
	errNotConfigured = errors.New("the peer links are not configured yet")
)

// Accept serves an incoming connection. first holds the bytes already read, which start with
// "PEER", and must not change during the call. The caller closes conn after Accept returns. The
// result is nil for a relay, a link or a duplicate of one, ErrClosed after Close, and otherwise the
// handshake's error, which the caller need not log.
func (ls *Links) Accept(conn net.Conn, first []byte) error {
	if !ls.enter() {
		return ErrClosed
	}
	leave := sync.OnceFunc(ls.running.Done)
	defer leave()
	hs := newHandshake(conn, first, ls.config.Load(), ls.incarnation)
	c, proof, err := ls.authenticate(hs)
	if err == nil && c.relay {
		leave() // A relay outlives the links.
		return hs.acceptRelay(c, proof)
	}
	var l *Link
	if err == nil {
		l, err = ls.establish(hs, c, proof)
	}
	if errors.Is(err, errDuplicate) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("accepting a peer: %w", err)
	}
	l.run()
	return nil
}

// Refuse rejects an incoming peer on behalf of a node that has no peers, and so no Links. The error
// names the dialler.
func Refuse(conn net.Conn, first []byte) error {
	_ = conn.SetDeadline(time.Now().Add(defaultTimeout))
	hs := newHandshake(conn, first, nil, "")
	line, err := readLine(hs.in)
	if err != nil {
		return fmt.Errorf("refusing a peer: %w", err)
	}
	h, err := parseHello(line)
	if err != nil {
		return fmt.Errorf("refusing a peer: %w", err)
	}
	_ = hs.refuse(codeUnknownNode)
	return fmt.Errorf("%s lists this node as a peer, but this node has no peers", cmp.Or(h.self, "a node"))
}

// Postpone tells an incoming peer that this node runs, but is still loading its locks. A starting node
// of any release then waits, as after every rejection.
func Postpone(conn net.Conn, first []byte) {
	_ = conn.SetDeadline(time.Now().Add(defaultTimeout))
	hs := newHandshake(conn, first, nil, "")
	if _, err := readLine(hs.in); err == nil {
		_ = hs.refuse(codeLoading)
	}
}

// enter adds an Accept to running. It returns false after Close.
func (ls *Links) enter() bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.closed {
		return false
	}
	ls.running.Add(1)
	return true
}

// authenticate runs the acceptor's handshake up to this node's proof, which it returns.
func (ls *Links) authenticate(hs *handshake) (c caller, proof string, err error) {
	cfg, conn := hs.cfg, hs.conn
	if cfg.Self == "" {
		return c, "", errNotConfigured
	}
	ctx, cancel := context.WithTimeout(ls.ctx, cfg.Timeout)
	defer cancel()
	ctx, evict := context.WithCancelCause(ctx)
	done := ls.handshakes.begin(evict)
	release := interrupt(ctx, conn)
	if c, err = hs.greet(); err == nil {
		proof, err = hs.verify(c)
	}
	inTime := release()
	done()
	if !inTime && context.Cause(ctx) == errBusy {
		_ = conn.SetWriteDeadline(time.Now().Add(cfg.Timeout))
		err = hs.refuse(codeBusy)
	} else if err == nil && !inTime {
		err = context.Cause(ctx)
	}
	if err != nil {
		ls.logFailedAccept(cfg, conn, c, err, inTime)
	}
	return c, proof, err
}

// establish registers the link of an authenticated dialler and sends this node's proof.
func (ls *Links) establish(hs *handshake, c caller, proof string) (*Link, error) {
	tune(hs.conn)
	l := newLink(ls, c.self, c.incarnation, false, hs)
	ls.awaitOwnDial(c.self, hs.cfg)
	// Register first, because the dialler considers the link up as soon as it sees the proof.
	if err := ls.register(l, hs.cfg.Self); err != nil {
		if code, ok := registerCodes[err]; ok {
			_ = hs.conn.SetWriteDeadline(time.Now().Add(hs.cfg.Timeout))
			_ = hs.refuse(code)
		}
		if err == errAddressTaken {
			ls.logRejected(hs.cfg, hs.conn, c, rejectedHere(codeTaken))
			ls.checkForClone(hs.cfg, c.self, c.incarnation)
		}
		return nil, err
	}
	if err := l.write([]byte(proof + "\n")); err != nil {
		l.Close(fmt.Errorf("answering the peer's proof: %w", err))
	}
	return l, nil
}

// registerCodes maps the errors of register to refusals. ErrClosed has none, because the dialler
// could do nothing about it.
var registerCodes = map[error]refusal{
	errDuplicate:    codeDuplicate,
	errAddressTaken: codeTaken,
	errReconfigured: codeUnknownNode,
}

// logFailedAccept logs a failed handshake. It skips a connection that simply closed, which may have
// been a load balancer's health check.
func (ls *Links) logFailedAccept(cfg *Config, conn net.Conn, c caller, err error, inTime bool) {
	var code refusal
	switch {
	case ls.ctx.Err() != nil:
	case errors.As(err, &code) && c.incarnation == ls.incarnation:
		ls.logRejected(cfg, conn, c, peerIsSelf)
	case errors.As(err, &code):
		ls.logRejected(cfg, conn, c, rejectedHere(code))
	case errors.Is(err, errMalformed), errors.Is(err, errLineTooLong):
		ls.logRejected(cfg, conn, c, malformedHello)
	case !inTime:
		ls.logRejected(cfg, conn, c, handshakeTimeout)
	}
}

// handshakes tracks the accepted handshakes in progress. At the limit it evicts the oldest,
// because a real peer needs only milliseconds and stalled strangers must not keep it out.
type handshakes struct {
	mu    sync.Mutex
	queue arrivals.Queue[context.CancelCauseFunc]
}

// begin tracks a handshake until done is called. It evicts a handshake by calling cancel.
func (h *handshakes) begin(cancel context.CancelCauseFunc) (done func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.queue.Len() >= maxHandshakes {
		cancelOldest, _ := h.queue.Pop()
		cancelOldest(errBusy)
	}
	place := h.queue.Add("", cancel)
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.queue.Remove(place)
		cancel(nil)
	}
}
