package peer

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// ErrClosed is the error of Accept after Close.
var ErrClosed = errors.New("the links to the peers have been closed")

// errNotConfigured: a node that does not know its own address cannot say yet whom
// it refuses, and why.
var errNotConfigured = errors.New("the links to the peers are not configured yet")

// Links are the links of one node to its peers. All methods may be called
// concurrently.
type Links struct {
	handler     Handler
	incarnation string
	settings    atomic.Pointer[settings] // replaced with mu held
	reports     reports
	handshakes  handshakes      // accepted ones in progress
	ctx         context.Context // ends with Close
	cancel      context.CancelFunc
	lastWords   time.Duration  // the constant, unless a test needs more time
	running     sync.WaitGroup // diallers and Accepts

	mu     sync.Mutex // taken before Link.mu; not held while the handler is called
	slots  map[string]*slot
	closed bool
}

// New makes the links of a node that is not configured yet: it dials nobody, and
// Accept returns at once.
func New(h Handler) *Links {
	ls := &Links{handler: h, incarnation: newRandom(), slots: make(map[string]*slot), reports: newReports(), lastWords: lastWords}
	ls.ctx, ls.cancel = context.WithCancel(context.Background())
	ls.settings.Store(newSettings(Config{}))
	return ls
}

// Configure starts to dial peers that are new, and closes the links of those that
// are no longer on the list; a changed Self closes all links. Changed secrets count
// from the next handshake on. It does not block, and may be called from inside calls
// of the Handler; what was under way about a removed peer may end after it.
func (ls *Links) Configure(cfg Config) {
	set := newSettings(cfg)
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.closed {
		return
	}
	moved := ls.settings.Swap(set).self != set.self
	for addr, s := range ls.slots {
		if s.listed && (moved || !set.peers[addr]) {
			ls.unlist(s, errMoved)
		}
	}
	for addr := range set.peers {
		ls.list(addr)
	}
}

// Close closes all links, once what there is to pull is written, and returns when every
// goroutine has ended, the calls of Accept included. It must not be called from inside a call of the Handler. It may
// be called more than once.
func (ls *Links) Close() {
	grace, cancel := context.WithTimeout(ls.ctx, ls.lastWords)
	defer cancel()
	for _, over := range ls.beginClose() {
		select {
		case <-over:
		case <-grace.Done():
		}
	}
	ls.mu.Lock()
	for _, s := range ls.slots {
		ls.unlist(s, ErrClosed)
	}
	ls.mu.Unlock()
	ls.cancel()
	ls.running.Wait()
}

// beginClose closes the links, except to peers that have this node's proof in a handshake. Such a
// peer may have dropped the old link for the new one, so the last frames need the new one. The
// channels close when these handshakes are over.
func (ls *Links) beginClose() (handshakes []chan struct{}) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.closed = true
	for _, s := range ls.slots {
		if s.dialler != nil && s.dialler.proving {
			handshakes = append(handshakes, s.dialler.shaking)
		} else {
			ls.unlist(s, ErrClosed)
		}
	}
	return handshakes
}

// Accept serves a connection that somebody else made and whose first bytes, which
// start with "PEER", were read already: they are first, which stays untouched until
// Accept returns. It returns when the connection is to be closed, which is then up
// to the caller: nil if it was a link or might have been one, ErrClosed after Close,
// and otherwise what was wrong with the handshake, which has been logged.
func (ls *Links) Accept(conn net.Conn, first []byte) error {
	if !ls.enter() {
		return ErrClosed
	}
	defer ls.running.Done()
	l, err := ls.admit(conn, first)
	if errors.Is(err, errDuplicate) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("accepting a peer: %w", err)
	}
	l.run()
	return nil
}

// Refuse answers a connection as Accept does, for a node that has no peers and so no
// Links. The error says who made the connection.
func Refuse(conn net.Conn, first []byte) error {
	_ = conn.SetDeadline(time.Now().Add(defaultTimeout))
	hs := handshake{conn: conn, in: bufio.NewReaderSize(io.MultiReader(bytes.NewReader(first), conn), maxLine)}
	line, err := readLine(hs.in)
	if err != nil {
		return fmt.Errorf("refusing a peer: %w", err)
	}
	h, err := parseHello(line)
	if err != nil {
		return fmt.Errorf("refusing a peer: %w", err)
	}
	_ = hs.refuse(codeUnknownNode)
	who := "a node"
	if h.self != "" {
		who = "the node " + h.self
	}
	return fmt.Errorf("%s lists this one among its peers, but this one has none", who)
}

// enter counts an Accept, unless it is too late for one.
func (ls *Links) enter() bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.closed {
		return false
	}
	ls.running.Add(1)
	return true
}

// admit makes a link out of an accepted connection.
func (ls *Links) admit(conn net.Conn, first []byte) (*Link, error) {
	set := ls.settings.Load()
	if set.self == "" {
		return nil, errNotConfigured
	}
	ctx, cancel := context.WithTimeout(ls.ctx, set.timeout)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	over := ls.handshakes.begin(end)
	release := interrupt(ctx, conn)
	hs := handshake{conn: conn, set: set, mine: ls.incarnation}
	hs.in = bufio.NewReaderSize(io.MultiReader(bytes.NewReader(first), conn), maxLine)
	c, err := hs.greet()
	var proof string
	if err == nil {
		proof, err = hs.verify(c)
	}
	intime := release()
	over()
	if !intime && context.Cause(ctx) == errBusy {
		_ = conn.SetWriteDeadline(time.Now().Add(set.timeout))
		err = hs.refuse(codeBusy)
	} else if err == nil && !intime {
		err = context.Cause(ctx)
	}
	if err != nil {
		ls.turnedAway(set, conn, c, err, intime)
		return nil, err
	}
	return ls.welcome(&hs, c, proof)
}

// welcome makes a link of a dialler that has proved itself.
func (ls *Links) welcome(hs *handshake, c caller, proof string) (*Link, error) {
	tune(hs.conn)
	l := newLink(ls, c.self, c.incarnation, false, hs.conn, hs.in)
	ls.yield(c.self, hs.set)
	// The claim comes before the proof: a dialler that has seen the proof has a
	// link, and this side agrees.
	if err := ls.claim(l, hs.set.self); err != nil {
		if code, ok := claimCodes[err]; ok {
			_ = hs.conn.SetWriteDeadline(time.Now().Add(hs.set.timeout))
			_ = hs.refuse(code)
		}
		if err == errTaken {
			ls.refused(hs.set, hs.conn, c, acceptSentences[codeTaken])
		}
		return nil, err
	}
	if err := l.write([]byte(proof + "\n")); err != nil {
		l.Close(fmt.Errorf("answering the peer's proof: %w", err))
	}
	return l, nil
}

// claimCodes are what a peer is told whose link is not wanted. One whose link comes
// when the node ends is told nothing: that is no reason it could do anything about.
var claimCodes = map[error]refusal{
	errDuplicate: codeDuplicate,
	errTaken:     codeTaken,
	errMoved:     codeUnknownNode,
}

// turnedAway logs why an accepted connection was not made a link. One that just
// ended is not worth a line: it may have been the check of a load balancer.
func (ls *Links) turnedAway(set *settings, conn net.Conn, c caller, err error, intime bool) {
	var code refusal
	switch {
	case ls.ctx.Err() != nil:
	case errors.As(err, &code):
		sentence := acceptSentences[string(code)]
		if c.incarnation == ls.incarnation {
			sentence = sentenceOneself
		}
		ls.refused(set, conn, c, sentence)
	case errors.Is(err, errMalformed), errors.Is(err, errLineTooLong):
		ls.refused(set, conn, c, sentenceMalformed)
	case !intime:
		ls.refused(set, conn, c, sentenceStalled)
	}
}
