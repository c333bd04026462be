package client

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// hintTimeout is how long operations wait for a connection to a hinted address before they try
	// other servers.
	hintTimeout = time.Second
	// generationTimeout is how long after the last sign of the newest generation the client falls
	// back to an older active node. The newer node may be gone for good, and the service must work
	// with one live node.
	generationTimeout = 15 * time.Second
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
	// generation is the newest known generation, and generationAt the time of its last sign.
	generation   uint64
	generationAt time.Time
	// seenGeneration is the newest generation in which a node said in its own hello that it is
	// active. While generation is newer than that, reportedActive is the address reported for it.
	seenGeneration uint64
	reportedActive string
	// lastGeneration and lastActive identify the latest active node that the client was connected
	// to.
	lastGeneration uint64
	lastActive     string
	// activeChanges counts the changes of that node. replayedFor is the last change whose replay
	// has completed.
	activeChanges, replayedFor uint64
	changed                    chan struct{} // closed and replaced by every refresh
	activeFound                chan struct{} // closed and replaced when a connection to an active node appears
	// open holds all open connections, including the draining ones.
	open       map[*conn]struct{}
	queuedLogs []func() // see logLater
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

// keepSmallestAddr keeps only the connections to the smallest address. In a partition, two nodes
// can be active in the same generation. Neither knows the other's grants, so the client must use
// only one.
func keepSmallestAddr(active []*conn) []*conn {
	first := slices.MinFunc(active, func(a, b *conn) int { return strings.Compare(a.link.addr, b.link.addr) })
	return slices.DeleteFunc(active, func(cn *conn) bool { return cn.link.addr != first.link.addr })
}

// tieLosers returns the connections with pending calls that lose against cn by the rule of
// keepSmallestAddr. r.mu must be held.
func (r *router) tieLosers(cn *conn) (stale []*conn) {
	for other := range r.open {
		if other.active && other.generation == cn.generation && other.link.addr > cn.link.addr && other.hasPending() {
			stale = append(stale, other)
		}
	}
	return stale
}

// connected registers a new connection and the routing information in its hello reply.
func (r *router) connected(cn *conn) {
	c := cn.link.client
	r.mu.Lock()
	cn.link.drain()
	cn.link.conn, cn.link.err = cn, nil
	r.open[cn] = struct{}{}
	cn.noAcquires = c.closing.Load()
	var stale []*conn
	if cn.active {
		stale = append(r.noteGeneration(cn.link.addr, cn.generation), r.tieLosers(cn)...)
		r.confirmGeneration(cn.generation)
	} else if len(cn.notices) > 0 && cn.notices[0].generation >= r.generation {
		stale = r.noteGeneration(cn.notices[0].addr, cn.notices[0].generation)
		r.hint(cn.notices[0].addr)
	}
	change := r.claimReplay(cn)
	r.wakeIfActive(cn)
	r.refresh()
	r.unlockAndLog()
	c.count.connects.Add(1)
	c.opts.log.Debug("connected to a lock server", "addr", cn.link.addr, "active", cn.active, "generation", cn.generation)
	closeStale(stale)
	if change != 0 {
		c.startReplay(cn, change)
	}
}

// claimReplay records the node behind cn if it is the newest active one. It returns the number of
// the change to replay on cn, or 0 if no replay is needed. A connection can break during a replay,
// so each new connection starts one until a replay completes. r.mu must be held.
func (r *router) claimReplay(cn *conn) (change uint64) {
	addr := cn.link.addr
	if !cn.active || cn.generation < r.lastGeneration || cn.generation == r.lastGeneration && addr > r.lastActive {
		return 0
	}
	if r.lastGeneration != 0 && (cn.generation != r.lastGeneration || addr != r.lastActive) {
		r.activeChanges++
	}
	r.lastGeneration, r.lastActive = cn.generation, addr
	if r.replayedFor == r.activeChanges || cn.replayedFor == r.activeChanges {
		return 0
	}
	cn.replayedFor = r.activeChanges
	return r.activeChanges
}

// replayDone records that the replay for a change has completed.
func (r *router) replayDone(change uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replayedFor = max(r.replayedFor, change)
}

// wakeIfActive ends the backoff of all operations if cn leads to an active node. r.mu must be held.
func (r *router) wakeIfActive(cn *conn) {
	if cn.active {
		close(r.activeFound)
		r.activeFound = make(chan struct{})
	}
}

// disconnected removes a closed connection.
func (r *router) disconnected(cn *conn, err error) {
	r.mu.Lock()
	delete(r.open, cn)
	l := cn.link
	current := l.conn == cn
	if current {
		l.conn, l.err, l.failedAt = nil, err, time.Now()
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

// handleNotice applies a notice that arrived on cn.
func (r *router) handleNotice(cn *conn, msg notice) {
	if msg.addr == "" {
		r.markActive(cn)
		return
	}
	if msg.addr == "-" {
		// The connection stays in use until its replacement is up.
		r.mu.Lock()
		defer r.mu.Unlock()
		cn.requestReplacement()
		return
	}
	r.mu.Lock()
	own := msg.addr == cn.link.addr
	outdated := msg.generation < r.generation
	var stale []*conn
	if !outdated {
		stale = r.noteGeneration(msg.addr, msg.generation)
	}
	if !own {
		// A server that names another node is not active, even if its generation is outdated.
		cn.markInactive()
	}
	switch {
	case outdated:
	case own:
		r.replaceNow(cn)
	default:
		r.hint(msg.addr)
	}
	r.refresh()
	moved := !own || msg.generation != cn.generation
	r.unlockAndLog()
	// Keep cn open, because its remaining replies follow the notice. Queued acquires get no reply,
	// even if the server was only briefly inactive, so they must be resent.
	closeStale(slices.DeleteFunc(stale, func(other *conn) bool { return other == cn }))
	if moved {
		cn.rerouteAcquires()
	}
}

// requestReplacement asks the link to open a new connection. It is idempotent. router.mu must be
// held.
func (cn *conn) requestReplacement() {
	if !cn.replaceClosed {
		cn.replaceClosed = true
		close(cn.replace)
	}
}

// markActive records that a server thought to be a standby has executed a request.
func (r *router) markActive(cn *conn) {
	r.mu.Lock()
	cn.active, cn.generation = true, r.generation
	change := r.claimReplay(cn)
	r.wakeIfActive(cn)
	r.refresh()
	r.mu.Unlock()
	if change != 0 {
		r.client.startReplay(cn, change)
	}
}

// markInactive records that the server is not active. router.mu must be held.
func (cn *conn) markInactive() {
	cn.active = false
	cn.mu.Lock()
	cn.seenActive, cn.inactiveSeq = false, cn.lastSeq
	cn.mu.Unlock()
}
