package client

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxGrants is how many delivered grants a connection remembers.
const maxGrants = 1024

// maxRerouted is the size at which the next notice empties conn.rerouted. Forgetting a tag can only
// cost its acquire the place in the queue.
const maxRerouted = 1024

// conn is a pipelined connection to one server. After the hello, three goroutines serve it until it
// is closed: readLoop, writeLoop and monitor.
type conn struct {
	link     *link
	number   uint64    // the connection number sent in the hello
	identity *identity // the identity named in the hello
	raw      net.Conn
	sock     net.Conn // raw, or TLS over it
	in       lineReader
	creds    credentials
	// earlyNotices arrived between the two replies of the handshake. readLoop applies them first.
	earlyNotices []notice

	mu         sync.Mutex
	err        error            // why the connection was closed; nil while it is open
	out        []byte           // requests that wait for writeLoop
	spare      []byte           // the buffer that writeLoop is writing
	writing    bool             // writeLoop is awake and will look at out again
	spaceFreed chan struct{}    // closed when out is emptied; nil if no sender waits
	pending    map[uint64]*call // by tag
	lastSeq    uint64
	// nextScan is when monitor must next scan the pending calls. It may be too early.
	nextScan int64
	// givenUp holds the connection numbers for which an X was sent on this connection.
	givenUp map[uint64]struct{}
	// grants is a ring of the tokens delivered last. It distinguishes a duplicate reply from a
	// stray grant.
	grants     [maxGrants]uint64
	grantCount int
	// rerouted holds the tags of the acquires that a notice took off this connection. A node that has
	// just become active may still grant them here. Such a grant is not stray, because the resend
	// collects the same token, or the cancellation frees it. Releasing it would send the acquire to
	// the back of the queue. A resend on this connection removes the tag, because the server may then
	// grant both attempts, and nothing would collect the second token.
	rerouted map[uint64]struct{}
	// forgottenRenewals holds the tags of the unanswered renewals that are no longer pending.
	forgottenRenewals map[uint64]struct{}
	// lastEcho is the send time of the newest request that has a reply.
	lastEcho int64
	// pingTag and pingAt describe the oldest unanswered ping. pingTag is 0 if there is none.
	pingTag uint64
	pingAt  int64
	// unexecuted counts the replies that said "not ready" or redirected, and had no pending call.
	unexecuted uint64
	// denials counts those that rejected the credentials.
	denials uint64
	// noAcquires is set when the client closes.
	noAcquires bool
	// seenActive reports whether the server has shown that it is active, in its hello or by
	// executing a request.
	seenActive bool
	// inactiveSeq is the value of lastSeq when the server last said that it is not active. Replies
	// to calls up to that one do not show that it is active again.
	inactiveSeq uint64

	// Owned by readLoop, which fills the slices under mu and processes them after unlocking.
	notices  []notice
	finished []*call
	strays   []strayGrant
	reply    wire.Reply

	wakeWriter  chan struct{}
	wakeMonitor chan struct{} // signalled when nextScan moves earlier
	replace     chan struct{} // signalled when the link should open a connection in place of this one
	closed      chan struct{}
	lastRead    atomic.Int64 // when bytes last arrived
	// collecting reports whether a caller has woken writeLoop, which has not taken the batch yet.
	collecting atomic.Bool

	// The following fields are guarded by router.mu.

	// active and generation are the server's role and generation, as it reported them.
	active     bool
	generation uint64
	// standby reports whether the server's hello or latest notice said that it is not active. Unlike
	// active, it ignores replies, because they can overtake the notice of a promotion.
	standby bool
	// promotedSeq is the value of lastSeq at that notice.
	promotedSeq uint64
	// replayedFor is the value of router.activeChanges for which a replay last started here.
	replayedFor uint64

	// draining reports whether the connection gets no new requests and closes after its last reply.
	draining atomic.Bool
}

func newConn(l *link, raw, sock net.Conn, creds credentials) *conn {
	return &conn{
		link: l, raw: raw, sock: sock, in: newLineReader(sock), creds: creds,
		pending:     make(map[uint64]*call),
		givenUp:     make(map[uint64]struct{}),
		rerouted:    make(map[uint64]struct{}),
		nextScan:    noLimit,
		wakeWriter:  make(chan struct{}, 1),
		wakeMonitor: make(chan struct{}, 1),
		closed:      make(chan struct{}),
		replace:     make(chan struct{}, 1),

		forgottenRenewals: make(map[uint64]struct{}),
	}
}

// start starts the goroutines of the connection.
func (cn *conn) start() {
	c := cn.link.client
	cn.lastRead.Store(c.now())
	for _, serve := range []func(){cn.readLoop, cn.writeLoop, cn.monitor} {
		c.goroutines.Go(serve)
	}
}

// notify signals a channel of capacity 1 without blocking.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// forget stops waiting for cl and drains its events. It reports whether cl had already finished.
func (cn *conn) forget(cl *call) (finished bool) {
	finished = !cn.removePending(cl)
	cl.drain(finished)
	return finished
}

// removePending removes cl from the pending calls and reports whether it was one.
func (cn *conn) removePending(cl *call) (removed bool) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	removed = cn.pending[cl.req.Tag] == cl
	if removed {
		delete(cn.pending, cl.req.Tag)
	}
	if removed && cl.req.Op == wire.OpKeep {
		cn.forgottenRenewals[cl.req.Tag] = struct{}{}
	}
	return removed
}

// divert arranges for cl to be sent on lateResults when it finishes. If cl has already finished,
// divert returns true instead.
func (cn *conn) divert(cl *call, lateResults chan *call) (finished bool) {
	cn.mu.Lock()
	finished = cn.pending[cl.req.Tag] != cl
	if !finished {
		cl.lateResults, cl.owesWatchEvent, cl.deadline = lateResults, false, noLimit
	}
	cn.mu.Unlock()
	cl.drain(finished)
	return finished
}

// hasPending reports whether any call is pending.
func (cn *conn) hasPending() bool {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return len(cn.pending) > 0
}

// stopAcquires fails pending and future acquires with ErrClosed. Their callers then cancel them at
// the server.
func (cn *conn) stopAcquires() {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	cn.noAcquires = true
	cn.failAcquires(ErrClosed)
}

// rerouteAcquires fails the pending acquires, so that their callers resend them to the active node.
func (cn *conn) rerouteAcquires() {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if len(cn.rerouted) >= maxRerouted {
		clear(cn.rerouted)
	}
	for tag, cl := range cn.pending {
		if cl.req.Op == wire.OpAcquire {
			cn.rerouted[tag] = struct{}{}
		}
	}
	cn.failAcquires(errRerouted)
}

// failAcquires fails the pending acquires with err. cn.mu must be held.
func (cn *conn) failAcquires(err error) {
	for tag, cl := range cn.pending {
		if cl.req.Op == wire.OpAcquire {
			delete(cn.pending, tag)
			cl.fail(err)
		}
	}
}

var errRerouted = errors.New("the lock server is no longer active")

// close closes the connection and fails all pending calls with err. Only the first close has an
// effect.
func (cn *conn) close(err error) {
	err = hideContextError(err)
	cn.mu.Lock()
	if cn.err != nil {
		cn.mu.Unlock()
		return
	}
	cn.err = err
	pending := cn.pending
	cn.pending = nil
	cn.wakeSenders()
	cn.mu.Unlock()
	// Update the router first, so that the failed calls do not pick this connection again.
	cn.link.client.router.disconnected(cn, err)
	close(cn.closed)
	cn.closeSocket(err)
	for _, cl := range pending {
		cl.fail(err)
	}
}

// closeSocket sends the TLS close_notify only in an orderly shutdown, because that write can block.
func (cn *conn) closeSocket(err error) {
	if errors.Is(err, ErrClosed) {
		stop := time.AfterFunc(100*time.Millisecond, func() { cn.raw.Close() })
		defer stop.Stop()
		cn.sock.Close()
		return
	}
	cn.raw.Close()
}
