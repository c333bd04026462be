package client

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// router tracks the links and the active node, and decides which connections get requests.
type router struct {
	client *Client
	// usable holds the connections that get requests, or nil if there are none. Operations read it
	// without mu.
	usable atomic.Pointer[[]*conn]

	mu         sync.Mutex
	configured []*link // to the addresses passed to New
	extra      *link   // to an address learned from a server, or nil
	// extraFirstDial is the firstDial of the latest extra link.
	extraFirstDial time.Time
	// hintAddr is the address that a server last named as active, or empty. Operations wait until
	// hintUntil for a connection to it.
	hintAddr  string
	hintUntil time.Time
	// generation is the newest known generation, and generationAt is when it was last seen.
	generation   uint64
	generationAt time.Time
	// generationSince is when the client learned of that generation, by its own clock.
	generationSince int64
	// seenGeneration is the newest generation in which a node has called itself active.
	// While generation is newer than that, reportedActive is the address reported for it.
	seenGeneration uint64
	reportedActive string
	// lastGeneration and lastActive identify the latest active node that the client was connected
	// to.
	lastGeneration uint64
	lastActive     string
	// activeChanges counts the changes of that node. replayedFor is the last change whose replay
	// has completed.
	activeChanges, replayedFor uint64

	changed     chan struct{} // closed and replaced by every refresh
	activeFound chan struct{} // closed and replaced when a connection to an active node appears
	// open holds all open connections, including the draining ones.
	open       map[*conn]struct{}
	queuedLogs []func() // see logLater
}

// start starts a link to each address. A single address gets two, so that one broken connection
// does not stall all operations.
func (r *router) start(c *Client, addrs []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.client, r.open = c, make(map[*conn]struct{})
	r.changed, r.activeFound = make(chan struct{}), make(chan struct{})
	if len(addrs) == 1 {
		addrs = append(addrs, addrs[0])
	}
	for _, addr := range addrs {
		r.configured = append(r.configured, c.startLink(addr, false, time.Now()))
	}
}

// pick returns a usable connection, round-robin by turn, or nil. It returns avoid only if there is
// no other.
func (r *router) pick(turn uint64, avoid *conn) *conn {
	usable := r.usable.Load()
	if usable == nil {
		return nil
	}
	cn := (*usable)[turn%uint64(len(*usable))]
	if cn == avoid {
		cn = (*usable)[(turn+1)%uint64(len(*usable))]
	}
	return cn
}

// isUsable reports whether cn gets requests.
func (r *router) isUsable(cn *conn) bool {
	usable := r.usable.Load()
	return usable != nil && slices.Contains(*usable, cn)
}

// logLater queues a log line for unlockAndLog. Logging under r.mu could deadlock, because a log
// handler may use the client.
func (r *router) logLater(level slog.Level, message string, args ...any) {
	log := r.client.opts.log
	r.queuedLogs = append(r.queuedLogs, func() { log.Log(context.Background(), level, message, args...) })
}

// unlockAndLog releases r.mu and writes the queued log lines.
func (r *router) unlockAndLog() {
	logs := r.queuedLogs
	r.queuedLogs = nil
	r.mu.Unlock()
	for _, log := range logs {
		log()
	}
}

// links returns all links. r.mu must be held.
func (r *router) links() []*link {
	if r.extra == nil {
		return r.configured
	}
	return append(slices.Clip(r.configured), r.extra)
}

// refresh recomputes the usable connections and wakes the operations that wait for one. r.mu must
// be held.
func (r *router) refresh() {
	if best := r.best(); len(best) > 0 {
		r.usable.Store(&best)
	} else {
		r.usable.Store(nil)
	}
	r.recallLinks()
	close(r.changed)
	r.changed = make(chan struct{})
}

// best returns the connections to the active node, or else to the hinted address. Once the hint has
// expired, it falls back to all standbys, because one may have become active. r.mu must be held.
func (r *router) best() []*conn {
	var active, hinted, standbys []*conn
	for _, l := range r.links() {
		switch cn := l.conn; {
		case cn == nil:
		case cn.active && cn.generation >= r.generation:
			active = append(active, cn)
		case cn.active: // superseded by a newer generation
		case l.addr == r.hintAddr:
			hinted = append(hinted, cn)
		default:
			standbys = append(standbys, cn)
		}
	}
	switch {
	case len(active) > 0:
		return keepSmallestAddr(active)
	case len(hinted) > 0:
		return hinted
	case time.Now().Before(r.hintUntil):
		return nil
	}
	return standbys
}

// connected registers a new connection and the routing information in its hello reply.
func (r *router) connected(cn *conn) {
	c := cn.link.client
	r.mu.Lock()
	cn.link.drain()
	cn.link.conn, cn.link.err = cn, nil
	cn.link.unanswered, cn.link.sparesSpent = false, false
	cn.link.clearDialRequest()
	r.open[cn] = struct{}{}
	cn.noAcquires = c.closing.Load()
	var stale []*conn
	if cn.active {
		stale = r.confirmActive(cn)
	} else if len(cn.notices) > 0 && cn.notices[0].generation >= r.generation {
		stale = r.noteGeneration(cn.notices[0].addr, cn.notices[0].generation)
		r.hint(cn.notices[0].addr)
	}
	c.count.connects.Add(1)
	r.logLater(slog.LevelDebug, "connected to a lock server",
		"addr", cn.link.addr, "active", cn.active, "generation", cn.generation)
	r.adoptAndUnlock(cn, stale)
}

// adoptAndUnlock routes requests by the new role of cn, and closes the stale connections. For an active
// node it also ends the backoff of all operations, and starts a replay if one is due. r.mu must be held.
func (r *router) adoptAndUnlock(cn *conn, stale []*conn) {
	change := r.claimReplay(cn)
	if cn.active {
		close(r.activeFound)
		r.activeFound = make(chan struct{})
	}
	r.refresh()
	r.unlockAndLog()
	closeStale(stale)
	if change != 0 {
		r.client.startReplay(cn, change)
	}
}

// disconnected removes a closed connection.
func (r *router) disconnected(cn *conn, err error) {
	r.mu.Lock()
	delete(r.open, cn)
	l := cn.link
	current := l.conn == cn
	if current {
		l.conn, l.err = nil, err
		if l.addr == r.hintAddr {
			r.hintAddr = ""
		}
		if cn.generation == r.generation {
			r.generationAt = time.Now()
		}
		r.refresh()
	}
	r.mu.Unlock()
	if current && !errors.Is(err, ErrClosed) {
		r.client.opts.log.Info("connection to a lock server lost", "addr", l.addr, "error", err)
	}
}

// dialFailed records a failed dial, and drops any hint or report that points to the link's address.
func (r *router) dialFailed(l *link, err error) {
	r.mu.Lock()
	defer r.unlockAndLog()
	r.client.count.dialFailures.Add(1)
	// Log a repeated error only once.
	if l.err == nil || l.err.Error() != err.Error() {
		r.logLater(slog.LevelInfo, "cannot connect to a lock server", "addr", l.addr, "error", err)
	}
	l.err, l.failedAt = err, time.Now()
	if l.addr == r.hintAddr {
		r.hintAddr, r.hintUntil = "", time.Time{}
	}
	r.noteUnreachable(l.addr)
	r.refresh()
}

// noteError records why a request on cn failed, for a later UnavailableError.
func (r *router) noteError(cn *conn, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	cn.link.err = err
}

// unavailable returns an error with the last failure of each address.
func (r *router) unavailable() *UnavailableError {
	r.mu.Lock()
	defer r.mu.Unlock()
	var e UnavailableError
	for _, l := range r.links() {
		err := l.err
		if err == nil {
			err = errLate
		}
		if last := len(e.Addrs) - 1; last >= 0 && e.Addrs[last].Addr == l.addr {
			if e.Addrs[last].Err == errNotConnected {
				e.Addrs[last].Err = err
			}
			continue // the second connection to a single address
		}
		e.Addrs = append(e.Addrs, AddrError{Addr: l.addr, Err: err})
	}
	return &e
}

// openConns returns all open connections, including the draining ones.
func (r *router) openConns() []*conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.open))
}

// close stops all links. It holds r.mu so that addExtraLink cannot start another one meanwhile.
func (r *router) close() {
	r.mu.Lock()
	r.client.endLifetime()
	r.mu.Unlock()
}
