package session

import (
	"container/list"
	"errors"
	"net"
	"sync"
	"sync/atomic"

	"github.com/caddylock/caddylock/internal/arrivals"
	"github.com/caddylock/caddylock/lockcore"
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

// Entry is a connection's record in the registry. It is guarded by the registry's mutex.
type Entry struct {
	conn    *Conn
	network string
	gate    Gated
	inOpen  *list.Element

	// queue is set while the connection is pending or unauthorized.
	queue   *arrivals.Queue[*Entry]
	inQueue *arrivals.Place[*Entry]
	// group is set while the connection is admitted.
	group   *group
	inGroup *list.Element
	closing bool
}

// NewEntry returns the record for a connection on the given socket.
func NewEntry(conn *Conn, socket net.Conn) Entry {
	e := Entry{conn: conn, network: arrivals.Network(socket.RemoteAddr().String()), gate: noGate{}}
	if gate, ok := socket.(Gated); ok {
		e.gate = gate
	}
	return e
}

// Conns is the set of open client connections. Its methods may be called concurrently.
type Conns struct {
	env        *env.Env
	memory     *quota.Memory
	turnedAway atomic.Uint64

	mu sync.Mutex
	// open has all entries, oldest first.
	open                  list.List
	pending, unauthorized arrivals.Queue[*Entry]
	byIdentity            map[string]*group
	byNetwork             map[string]int
	admitted, closing     int
	summary               Summary
	summaryUntil          lockcore.Instant
	// empty is nil until Stop. It is closed when the last connection is removed.
	empty chan struct{}
}

// MinEvictable is how many pending and unauthorized connections always fit if there are access
// rules, even above max_connections. A real client needs a moment to authenticate during a flood.
const MinEvictable = 256

// NewConns returns an empty set.
func NewConns(e *env.Env, memory *quota.Memory) *Conns {
	return &Conns{env: e, memory: memory, byIdentity: make(map[string]*group), byNetwork: make(map[string]int)}
}

// Add registers a pending connection. If the node is full, it returns another connection that the
// caller must abort, because silent connections must not keep clients out.
func (cs *Conns) Add(e *Entry) (evicted *Conn, err error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.empty != nil {
		err = env.ErrStopped
	} else if cs.full() {
		evicted, err = cs.evict()
	}
	if err != nil {
		e.gate.Admit("", false) // Let the client receive its rejection.
		return evicted, err
	}
	e.inOpen = cs.open.PushBack(e)
	cs.byNetwork[e.network]++
	cs.memory.Add(quota.ForConns, quota.ConnBytes)
	cs.enqueue(e, &cs.pending)
	return evicted, nil
}

func (cs *Conns) full() bool {
	o := cs.env.Options()
	open, limit := cs.open.Len()-cs.closing, o.MaxConnections
	if !cs.memory.ConnFits() {
		limit = min(limit, open)
	}
	if o.Access == nil {
		return open >= limit
	}
	return cs.evictable() >= max(MinEvictable, limit-cs.admitted)
}

func (cs *Conns) evictable() int { return cs.pending.Len() + cs.unauthorized.Len() }

func (cs *Conns) evict() (*Conn, error) {
	cs.turnedAway.Add(1)
	e, ok := cs.unauthorized.Next()
	if !ok {
		e, ok = cs.pending.Next()
	}
	if !ok {
		return nil, ErrTooManyConnections
	}
	cs.markClosing(e)
	return e.conn, nil
}

// enqueue makes a connection evictable. Without access rules the oldest one goes first, whatever
// its network, and only the node evicts it.
func (cs *Conns) enqueue(e *Entry, queue *arrivals.Queue[*Entry]) {
	cs.unlink(e)
	if cs.env.Options().Access == nil {
		e.queue, e.inQueue = queue, queue.Add("", e)
		e.gate.Admit("", false)
		return
	}
	e.queue, e.inQueue = queue, queue.Add(e.network, e)
	e.gate.MarkEvictable(e.network, queue == &cs.unauthorized, e.conn.Abort)
}

// unlink removes a connection from its queue or group.
func (cs *Conns) unlink(e *Entry) {
	if e.queue != nil {
		e.queue.Remove(e.inQueue)
		e.queue, e.inQueue = nil, nil
	}
	if e.group != nil {
		e.group.conns.Remove(e.inGroup)
		e.group, e.inGroup = nil, nil
		cs.admitted--
	}
}

// MarkUnauthorized notes that the client has no right at all.
func (cs *Conns) MarkUnauthorized(e *Entry) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if !e.closing && e.queue != &cs.unauthorized {
		cs.enqueue(e, &cs.unauthorized)
	}
}

// Reclassify applies changed access rules. An authorized connection is admitted even above its
// identity's limit.
func (cs *Conns) Reclassify(e *Entry, identity string, identified, authorized bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch {
	case e.closing:
	case !identified:
		cs.enqueue(e, &cs.pending)
	case !authorized:
		cs.enqueue(e, &cs.unauthorized)
	default:
		cs.addToGroup(e, cs.groupOf(identity))
		e.gate.Admit(identity, false)
	}
}

// MarkClosing frees the connection's place in its identity's quota, so that the client can
// reconnect before this connection has ended. It does nothing without access rules.
func (cs *Conns) MarkClosing(e *Entry) {
	if cs.env.Options().Access == nil {
		return
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.markClosing(e)
}

func (cs *Conns) markClosing(e *Entry) {
	if !e.closing {
		cs.unlink(e)
		e.closing = true
		cs.closing++
	}
}

// Remove forgets a connection that has ended.
func (cs *Conns) Remove(e *Entry) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.markClosing(e) // The mark stays, so that a late Reclassify does nothing.
	cs.closing--
	cs.open.Remove(e.inOpen)
	if cs.byNetwork[e.network]--; cs.byNetwork[e.network] == 0 {
		delete(cs.byNetwork, e.network)
	}
	cs.memory.Add(quota.ForConns, -quota.ConnBytes)
	if cs.empty != nil && cs.open.Len() == 0 {
		close(cs.empty)
	}
}

// peerIdentity is the identity of peers at the gate. No client can have this name.
const peerIdentity = "\x00peer"

// RemovePeer forgets a connection that turned out to come from another node.
func (cs *Conns) RemovePeer(e *Entry) {
	cs.Remove(e)
	e.gate.Admit(peerIdentity, false)
}

// Count returns the number of open connections.
func (cs *Conns) Count() int {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.open.Len()
}

// List returns the open connections, oldest first.
func (cs *Conns) List() []*Conn {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	all := make([]*Conn, 0, cs.open.Len())
	for e := cs.open.Front(); e != nil; e = e.Next() {
		all = append(all, e.Value.(*Entry).conn)
	}
	return all
}

// TurnedAway counts the connections evicted or rejected because the node was full.
func (cs *Conns) TurnedAway() uint64 { return cs.turnedAway.Load() }

// Stop rejects new connections. The channel is closed when the last one is removed. Call it once.
func (cs *Conns) Stop() <-chan struct{} {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.empty = make(chan struct{})
	if cs.open.Len() == 0 {
		close(cs.empty)
	}
	return cs.empty
}
