package peer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// ErrClosed is returned by Accept after Close.
var ErrClosed = errors.New("the peer links are closed")

// Links manages one node's links to its peers. It is safe for concurrent use.
type Links struct {
	handler     Handler
	incarnation string
	config      atomic.Pointer[Config] // replaced with mu held
	log         limitedLog
	handshakes  handshakes
	ctx         context.Context // ends with Close
	cancel      context.CancelFunc
	closeGrace  time.Duration  // the constant, unless a test needs more time
	running     sync.WaitGroup // diallers and Accepts

	mu     sync.Mutex // never held while the handler is called
	slots  map[string]*slot
	closed bool
}

// New returns unconfigured Links. Until Configure, they do not dial and Accept fails at once.
func New(h Handler) *Links {
	ls := &Links{handler: h, incarnation: newRandom(), slots: make(map[string]*slot), log: newLimitedLog(), closeGrace: closeGrace}
	ls.ctx, ls.cancel = context.WithCancel(context.Background())
	ls.config.Store(Config{}.withDefaults())
	return ls
}

// Configure starts dialling new peers and closes the links to removed ones. A change of Self closes
// all links. Changed secrets apply from the next handshake. Configure does not block and may be
// called from the Handler. Calls about a removed peer may still arrive after it returns.
func (ls *Links) Configure(config Config) {
	cfg := config.withDefaults()
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.closed {
		return
	}
	renamed := ls.config.Swap(cfg).Self != cfg.Self
	for addr, s := range ls.slots {
		if s.listed() && (renamed || !slices.Contains(cfg.Peers, addr)) {
			ls.removePeer(s, errReconfigured)
		}
	}
	for _, addr := range cfg.Peers {
		ls.addPeer(addr)
	}
}

// Redial dials a peer without a link at once, in place of a dial that waits for lost packets. It does not block.
func (ls *Links) Redial(addr string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if s := ls.slots[addr]; s != nil && s.listed() && s.link == nil {
		s.dialler.dialNow()
	}
}

// Close writes the queued frames, closes all links, and waits for all goroutines and calls of
// Accept, except those that serve a relay. It may be called more than once, but not from the Handler.
func (ls *Links) Close() {
	grace, cancel := context.WithTimeout(ls.ctx, ls.closeGrace)
	defer cancel()
	for _, done := range ls.beginClose() {
		select {
		case <-done:
		case <-grace.Done():
		}
	}
	ls.mu.Lock()
	for _, s := range ls.slots {
		ls.removePeer(s, ErrClosed)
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
		if s.dialler != nil && s.dialler.proofSent {
			handshakes = append(handshakes, s.dialler.handshakeDone)
		} else {
			ls.removePeer(s, ErrClosed)
		}
	}
	return handshakes
}
