package session

import (
	"container/list"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/caddylock/caddylock/internal/arrivals"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
)

// ErrTooManyConnections means that the node is full and can evict no connection.
var ErrTooManyConnections = errors.New("too many connections")

// Gated is implemented by a network connection that also counts against a limit of the whole
// process. The registry keeps it informed.
type Gated interface {
	// MarkEvictable says that the client is pending or unauthorized. The gate may call evict, which
	// does not block, to free its place.
	MarkEvictable(network string, unauthorized bool, evict func())
	// Admit protects the connection from eviction and reports whether its identity may have it. If
	// fair is set, the identity is limited to a fair share.
	Admit(identity string, fair bool) bool
}

type noGate struct{}

func (noGate) MarkEvictable(string, bool, func()) {}
func (noGate) Admit(string, bool) bool            { return true }

// entry is a connection's record in the registry. It is guarded by the registry's mutex.
type entry struct {
	conn    *Conn
	network string
	gate    Gated
	inOpen  *list.Element

	// queue is set while the connection is pending or unauthorized.
	queue   *arrivals.Queue[*entry]
	inQueue *arrivals.Place[*entry]
	// group is set while the connection is admitted.
	group   *group
	inGroup *list.Element
	closing bool
}

// Registry is the set of open client connections. It enforces the connection limits and picks the
// connection to evict. Its methods may be called concurrently.
//
//		add ─► pending ──► admitted ──► closing ─► remove
//		          │           ▲ ▼ rules change
//		          └─────► unauthorized
//
//	  - pending: the client has not sent a request yet.
//	  - unauthorized: the access rules give the client no right at all.
//	  - admitted: the connection counts against its identity's quota and fair share.
//	  - closing: the connection is about to end and counts against no limit.
//
// A full node evicts unauthorized connections first, then pending ones. It evicts an admitted
// connection only if that has gone silent and its own identity needs the place.
type Registry struct {
	env        *env.Env
	memory     *quota.Memory
	reached    *quota.Reached
	turnedAway atomic.Uint64

	mu sync.Mutex
	// open has all entries, oldest first.
	open                  list.List
	pending, unauthorized arrivals.Queue[*entry]
	byIdentity            map[string]*group
	byNetwork             map[string]int
	admitted, closing     int
	// supervised counts the [Supervised] connections that are not closing.
	supervised   int
	summary      Summary
	summaryUntil lockcore.Instant
	// empty is nil until stop. It is closed when the last connection is removed.
	empty chan struct{}
}

// MinEvictable is how many pending and unauthorized connections always fit if there are access
// rules, even above max_connections. A real client needs a moment to authenticate during a flood.
const MinEvictable = 256

func newRegistry(e *env.Env, l *quota.Ledger) *Registry {
	return &Registry{env: e, memory: &l.Memory, reached: &l.Reached, byIdentity: make(map[string]*group), byNetwork: make(map[string]int)}
}

// add registers a pending connection. If the node is full, it returns another connection that the
// caller must abort, because silent connections must not keep clients out.
func (r *Registry) add(e *entry) (evicted *Conn, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.empty != nil {
		err = env.ErrStopped
	} else if r.full(e) {
		r.reached.Note(r.fullLimit())
		evicted, err = r.evict()
	}
	if err != nil {
		e.gate.Admit("", false) // Let the client receive its rejection.
		return evicted, err
	}
	e.inOpen = r.open.PushBack(e)
	r.byNetwork[e.network]++
	r.supervised += e.supervised()
	r.memory.Add(quota.ForConns, quota.ConnBytes)
	r.enqueue(e, &r.pending)
	return evicted, nil
}

// maxConns returns the connection limit. Supervised connections have no socket, so they do not count
// against a limit that was lowered for lack of files.
func maxConns(o *config.Options, supervised int) int {
	return max(o.MaxConnections, min(o.MaxConnections+supervised, o.UnloweredMaxConnections))
}

// supervised returns what the connection adds to Registry.supervised.
func (e *entry) supervised() int {
	if e.conn.supervised {
		return 1
	}
	return 0
}

// full reports whether there is no room for a new connection.
func (r *Registry) full(e *entry) bool {
	o := r.env.Options()
	open, limit := r.open.Len()-r.closing, maxConns(o, r.supervised+e.supervised())
	if !r.memory.ConnFits() {
		limit = min(limit, open)
	}
	if o.Access == nil {
		return open >= limit
	}
	return r.evictable() >= max(MinEvictable, limit-r.admitted)
}

// fullLimit returns the limit that makes the node full.
func (r *Registry) fullLimit() quota.Limit {
	if r.memory.ConnFits() {
		return quota.MaxConnections
	}
	return quota.OwnMemory
}

func (r *Registry) evictable() int { return r.pending.Len() + r.unauthorized.Len() }

func (r *Registry) evict() (*Conn, error) {
	r.turnedAway.Add(1)
	e, ok := r.unauthorized.Next()
	if !ok {
		e, ok = r.pending.Next()
	}
	if !ok {
		return nil, ErrTooManyConnections
	}
	r.markClosingLocked(e)
	return e.conn, nil
}

// enqueue makes a connection evictable. Without access rules the oldest one goes first, whatever
// its network, and only the node evicts it.
func (r *Registry) enqueue(e *entry, queue *arrivals.Queue[*entry]) {
	r.unlink(e)
	if r.env.Options().Access == nil {
		e.queue, e.inQueue = queue, queue.Add("", e)
		e.gate.Admit("", false)
		return
	}
	e.queue, e.inQueue = queue, queue.Add(e.network, e)
	e.gate.MarkEvictable(e.network, queue == &r.unauthorized, e.conn.Abort)
}

// unlink removes a connection from its queue or group.
func (r *Registry) unlink(e *entry) {
	if e.queue != nil {
		e.queue.Remove(e.inQueue)
		e.queue, e.inQueue = nil, nil
	}
	if e.group != nil {
		e.group.conns.Remove(e.inGroup)
		e.group, e.inGroup = nil, nil
		r.admitted--
	}
}

// markUnauthorized notes that the client has no right at all.
func (r *Registry) markUnauthorized(e *entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !e.closing && e.queue != &r.unauthorized {
		r.enqueue(e, &r.unauthorized)
	}
}

// reclassify applies changed access rules. An authorized connection is admitted even above its
// identity's limit.
func (r *Registry) reclassify(e *entry, identity string, identified, authorized bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case e.closing:
	case !identified:
		r.enqueue(e, &r.pending)
	case !authorized:
		r.enqueue(e, &r.unauthorized)
	default:
		r.addToGroup(e, r.groupOf(identity))
		e.gate.Admit(identity, false)
	}
}

// markClosing frees the connection's place in its identity's quota, so that the client can
// reconnect before this connection has ended. It does nothing without access rules.
func (r *Registry) markClosing(e *entry) {
	if r.env.Options().Access == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.markClosingLocked(e)
}

func (r *Registry) markClosingLocked(e *entry) {
	if !e.closing {
		r.unlink(e)
		e.closing = true
		r.closing++
		r.supervised -= e.supervised()
	}
}

// remove forgets a connection that has ended.
func (r *Registry) remove(e *entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.markClosingLocked(e) // The mark stays, so that a late reclassify does nothing.
	r.closing--
	r.open.Remove(e.inOpen)
	if r.byNetwork[e.network]--; r.byNetwork[e.network] == 0 {
		delete(r.byNetwork, e.network)
	}
	r.memory.Add(quota.ForConns, -quota.ConnBytes)
	if r.empty != nil && r.open.Len() == 0 {
		close(r.empty)
	}
}

// peerIdentity is the identity of peers at the gate. No client can have this name.
const peerIdentity = "\x00peer"

// removePeer forgets a connection that turned out to come from another node.
func (r *Registry) removePeer(e *entry) {
	r.remove(e)
	e.gate.Admit(peerIdentity, false)
}

// Count returns the number of open connections.
func (r *Registry) Count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.open.Len()
}

// list returns the open connections, oldest first.
func (r *Registry) list() []*Conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]*Conn, 0, r.open.Len())
	for e := r.open.Front(); e != nil; e = e.Next() {
		all = append(all, e.Value.(*entry).conn)
	}
	return all
}

// TurnedAway counts the connections evicted or rejected because the node was full.
func (r *Registry) TurnedAway() uint64 { return r.turnedAway.Load() }

// stop rejects new connections. The channel is closed when the last one is removed. Call it once.
func (r *Registry) stop() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.empty = make(chan struct{})
	if r.open.Len() == 0 {
		close(r.empty)
	}
	return r.empty
}
