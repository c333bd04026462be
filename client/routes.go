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
	// hintFor is how long calls wait for the connection to the active node that a
	// server just named, before others are asked.
	hintFor = time.Second
	// forgetGeneration is how long after the last sign of the greatest generation
	// seen an older one counts again: its node may be gone for good, and one live
	// node is enough.
	forgetGeneration = 15 * time.Second
)

// routes knows the links and which of their connections to use.
type routes struct {
	client *Client
	// usable are the connections to take turns on; nil if there is none.
	usable atomic.Pointer[[]*conn]

	mu    sync.Mutex
	given []*link
	extra *link // to an address that a server named; or nil
	// extraFrom is when the last such link began to dial, or will.
	extraFrom time.Time
	// target is where the active node is, as far as servers said; or empty.
	target string
	// hintUntil is until when calls wait for a connection to target.
	hintUntil time.Time
	// generation is the greatest seen, generationAt when there was last a sign of it.
	generation   uint64
	generationAt time.Time
	// met is the greatest generation of the nodes that called themselves active;
	// hearsay is where the node of a greater one should be, while it has not been met.
	met     uint64
	hearsay string
	// served is the generation of the last active node there was a connection to,
	// servedAt its address.
	served   uint64
	servedAt string
	// moves counts how often that was another one than before, and repeated is after
	// which of these moves it has answered all that it may have lacked.
	moves, repeated uint64
	changed         chan struct{} // closed at the next change
	arrived         chan struct{} // closed when there is a new way to an active node
	// open are the connections that are not closed, also those that others replace.
	open  map[*conn]struct{}
	notes []func() // to be logged when the mutex is free
}

// next returns the connection whose turn it is, but not avoid if there is another;
// nil if there is none.
func (r *routes) next(turn uint64, avoid *conn) *conn {
	usable := r.usable.Load()
	if usable == nil {
		return nil
	}
	n := (*usable)[turn%uint64(len(*usable))]
	if n == avoid {
		n = (*usable)[(turn+1)%uint64(len(*usable))]
	}
	return n
}

// note has unlock log a line: whoever takes it in may use the client.
func (r *routes) note(level slog.Level, text string, args ...any) {
	log := r.client.o.log
	r.notes = append(r.notes, func() { log.Log(context.Background(), level, text, args...) })
}

// unlock ends what began with the mutex and may have made notes.
func (r *routes) unlock() {
	notes := r.notes
	r.notes = nil
	r.mu.Unlock()
	for _, log := range notes {
		log()
	}
}

// links returns all links.
func (r *routes) links() []*link {
	if r.extra == nil {
		return r.given
	}
	return append(r.given[:len(r.given):len(r.given)], r.extra)
}

// refresh works out anew which connections are usable.
func (r *routes) refresh() {
	if best := r.best(); len(best) > 0 {
		r.usable.Store(&best)
	} else {
		r.usable.Store(nil)
	}
	close(r.changed)
	r.changed = make(chan struct{})
}

// best returns the connections to the active node; as long as none is known, those
// to where it should be; and after that, all: whichever is active by now answers.
func (r *routes) best() []*conn {
	var active, hinted, rest []*conn
	for _, l := range r.links() {
		switch n := l.conn; {
		case n == nil:
		case n.active && n.generation >= r.generation:
			active = append(active, n)
		case n.active: // another node has the role since
		case l.addr == r.target:
			hinted = append(hinted, n)
		default:
			rest = append(rest, n)
		}
	}
	switch {
	case len(active) > 0:
		return ofOneNode(active)
	case len(hinted) > 0:
		return hinted
	case time.Now().Before(r.hintUntil):
		return nil
	}
	return rest
}

// ofOneNode keeps the connections of the smallest address. Nodes that were cut off from
// each other can be active in the same generation, and what one grants the others know
// nothing of.
func ofOneNode(active []*conn) []*conn {
	first := slices.MinFunc(active, func(a, b *conn) int { return strings.Compare(a.link.addr, b.link.addr) })
	return slices.DeleteFunc(active, func(n *conn) bool { return n.link.addr != first.link.addr })
}

// outdone returns the connections on which calls wait at nodes that count no more,
// because n leads to one that is active in the same generation.
func (r *routes) outdone(n *conn) (stale []*conn) {
	for other := range r.open {
		if other.active && other.generation == n.generation && other.link.addr > n.link.addr && other.busy() {
			stale = append(stale, other)
		}
	}
	return stale
}

// up takes in a new connection.
func (r *routes) up(n *conn) {
	c := n.link.client
	r.mu.Lock()
	n.link.outlive()
	n.link.conn, n.link.err = n, nil
	r.open[n] = struct{}{}
	n.noAcquires = c.closing.Load()
	var stale []*conn
	if n.active {
		stale = append(r.learn(n.link.addr, n.generation), r.outdone(n)...)
		r.meet(n.generation)
	} else if len(n.news) > 0 && n.news[0].generation >= r.generation {
		stale = r.learn(n.news[0].addr, n.news[0].generation)
		r.hint(n.news[0].addr)
	}
	move := r.serves(n)
	r.arrive(n)
	r.refresh()
	r.unlock()
	c.count.connects.Add(1)
	c.o.log.Debug("connected to a lock server", "addr", n.link.addr, "active", n.active, "generation", n.generation)
	r.leave(stale)
	if move != 0 {
		c.repeatReleases(n, move)
	}
}

// serves notes that n leads to an active node. It returns the move that brought the role
// there, from another node, if the releases before it are to be repeated on n; or else 0.
// A connection can end before all are through, so each one begins anew until one is.
func (r *routes) serves(n *conn) (move uint64) {
	addr := n.link.addr
	if !n.active || n.generation < r.served || n.generation == r.served && addr > r.servedAt {
		return 0
	}
	if r.served != 0 && (n.generation != r.served || addr != r.servedAt) {
		r.moves++
	}
	r.served, r.servedAt = n.generation, addr
	if r.repeated == r.moves || n.repeats == r.moves {
		return 0
	}
	n.repeats = r.moves
	return r.moves
}

// caughtUp notes that the node that was active after a move lacks nothing any more.
func (r *routes) caughtUp(move uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.repeated = max(r.repeated, move)
}

// arrive has the calls that rest try again if n leads to an active node.
func (r *routes) arrive(n *conn) {
	if n.active {
		close(r.arrived)
		r.arrived = make(chan struct{})
	}
}

// lost takes out a connection that is closed.
func (r *routes) lost(n *conn, err error) {
	r.mu.Lock()
	delete(r.open, n)
	l := n.link
	current := l.conn == n
	if current {
		l.conn, l.err, l.failedAt = nil, err, time.Now()
		if l.addr == r.target {
			r.target = ""
		}
		if n.generation == r.generation {
			r.generationAt = time.Now()
		}
		r.refresh()
	}
	r.mu.Unlock()
	if current && !errors.Is(err, ErrClosed) {
		r.client.o.log.Info("connection to a lock server lost", "addr", l.addr, "error", err)
	}
}

// failed notes that a dial failed.
func (r *routes) failed(l *link, err error) {
	r.mu.Lock()
	defer r.unlock()
	r.client.count.dialFailures.Add(1)
	// The same trouble every few seconds is told once.
	if l.err == nil || l.err.Error() != err.Error() {
		r.note(slog.LevelInfo, "cannot connect to a lock server", "addr", l.addr, "error", err)
	}
	l.err, l.failedAt = err, time.Now()
	if l.addr == r.target {
		r.target, r.hintUntil = "", time.Time{}
	}
	r.doubt(l.addr)
	r.refresh()
}

// hear takes in what a server said beside its answers.
func (r *routes) hear(n *conn, item news) {
	if item.addr == "" {
		r.decides(n)
		return
	}
	if item.addr == "-" {
		r.renew(n)
		return
	}
	r.mu.Lock()
	own := item.addr == n.link.addr
	outdated := item.generation < r.generation
	var stale []*conn
	if !outdated {
		stale = r.learn(item.addr, item.generation)
	}
	if !own {
		// However old its word, it has no say itself.
		n.retire()
	}
	switch {
	case outdated:
	case own:
		r.replace(n)
	default:
		r.hint(item.addr)
	}
	r.refresh()
	moved := !own || item.generation != n.generation
	r.unlock()
	// The one that said so sends its answers right behind, but none to those who
	// wait for a key, even if it was not the active one just for a moment.
	r.leave(without(stale, n))
	if moved {
		n.sendOn()
	}
}

// renew has the link of n make another connection because the server asks for one. Until
// that is up n goes on as before, and then for what it still has to answer.
func (r *routes) renew(n *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n.wantsAnother()
}

// wantsAnother has the link of n make another connection, once.
func (n *conn) wantsAnother() {
	if !n.isReplaced {
		n.isReplaced = true
		close(n.replaced)
	}
}

// decides notes that a server answers as only the active one does, though it was
// not when the connection was made.
func (r *routes) decides(n *conn) {
	r.mu.Lock()
	n.active, n.generation = true, r.generation
	move := r.serves(n)
	r.arrive(n)
	r.refresh()
	r.mu.Unlock()
	if move != 0 {
		r.client.repeatReleases(n, move)
	}
}

// retire notes that the server of n is not active, until it shows otherwise.
func (n *conn) retire() {
	n.active = false
	n.mu.Lock()
	n.decides, n.retiredAt = false, n.orders
	n.mu.Unlock()
}
