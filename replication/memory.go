package replication

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// memory counts about how many bytes a node takes for its clients. Many limits are for one
// key or one connection each: Options.Memory is what all of it together may take.
type memory struct {
	// max is how many bytes may be taken; 0 for no bound.
	max atomic.Int64
	// standbys is how many bytes locks and waiters may take so that all standbys have room
	// for their copies; 0 for no bound.
	standbys atomic.Int64
	// fixedKeys and fixedConns: the configured numbers count, whatever that takes.
	fixedKeys, fixedConns atomic.Bool

	total atomic.Int64
	taken [memoryUses]atomic.Int64
}

// memoryUse is what memory is taken for.
type memoryUse uint8

const (
	memoryOfLocks memoryUse = iota
	memoryOfWaiters
	memoryOfConns
	memoryOfReplies
	memoryOfRequests
	memoryUses
)

// leastPart is the part of Options.Memory that each use has for itself, even if others
// have taken all of it: a node full of locks still lets clients in.
const leastPart = 16

const (
	// connBytes is about what an idle connection takes.
	connBytes = 8 << 10
	// fewBytes of replies and of requests may wait on each connection without being counted.
	fewBytes = 8 << 10
)

func (m *memory) configure(o *Options) {
	m.max.Store(o.Memory)
	m.fixedKeys.Store(o.FixedMaxKeys)
	m.fixedConns.Store(o.FixedMaxConnections)
}

// take notes that a use takes so many bytes more, or less.
func (m *memory) take(use memoryUse, bytes int) {
	m.taken[use].Add(int64(bytes))
	m.total.Add(int64(bytes))
}

// fits reports whether a use may take more.
func (m *memory) fits(use memoryUse) bool {
	limit := m.max.Load()
	return limit == 0 || m.total.Load() < limit || m.taken[use].Load() < limit/leastPart
}

// copied is how many bytes standbys take for their copies.
func (m *memory) copied() int64 {
	return m.taken[memoryOfLocks].Load() + m.taken[memoryOfWaiters].Load()
}

// forStandbys is how many bytes locks and waiters may take for the sake of the standbys; 0 for
// no bound. A standby that is much too small gives its copy up, and does not count: else it would
// keep clients from new keys whenever it tries.
func (m *memory) forStandbys() int64 {
	limit := m.standbys.Load()
	if !fitsCopy(m.copied(), limit) {
		return 0
	}
	return limit
}

// fitsStandbys reports whether the standbys have room for more.
func (m *memory) fitsStandbys() bool {
	limit := m.forStandbys()
	return limit == 0 || m.copied() < limit
}

// Use implements [lockcore.Memory].
func (m *memory) Use(locks, waiters int) {
	m.take(memoryOfLocks, locks)
	m.take(memoryOfWaiters, waiters)
}

// LockFits implements [lockcore.Memory].
func (m *memory) LockFits() bool {
	return m.fixedKeys.Load() || m.fits(memoryOfLocks) && m.fitsStandbys()
}

// WaiterFits implements [lockcore.Memory].
func (m *memory) WaiterFits() bool {
	return m.fits(memoryOfWaiters) && (m.fixedKeys.Load() || m.fitsStandbys())
}

// connsFit returns how many connections there may be, if there are open ones now.
func (m *memory) connsFit(limit, open int) int {
	if m.fixedConns.Load() || m.fits(memoryOfConns) {
		return limit
	}
	return min(limit, open)
}

// connsFree returns about how many more connections there is memory for.
func (m *memory) connsFree() int64 {
	limit := m.max.Load()
	if limit == 0 || m.fixedConns.Load() {
		return math.MaxInt32
	}
	return max(0, limit-m.total.Load(), limit/leastPart-m.taken[memoryOfConns].Load()) / connBytes
}

// copyFits reports whether this node can go on taking a copy of another one's locks. It
// may take half as much again as they could take here: the active node may have been
// configured for more, and a copy is worth more than what is kept free.
func (m *memory) copyFits() bool {
	limit := m.max.Load()
	return limit == 0 || m.fixedKeys.Load() || fitsCopy(m.copied(), limit)
}

func fitsCopy(copied, limit int64) bool { return copied < limit+limit/2 }

// MemoryUse says what a node takes for its clients, and what it may take, about, in bytes.
type MemoryUse struct {
	// Limit is how much all of it may take together; 0 for no bound.
	Limit int64
	// Taken is how much it takes, and Locks, Waiters, Connections, Replies and Requests are
	// the parts of it.
	Taken, Locks, Waiters, Connections, Replies, Requests int64
	// Standbys is how much Locks and Waiters may take together so that each standby has
	// room for its copy; 0 for no bound.
	Standbys int64
	// Keys is how many keys can be held or waited for: Options.MaxKeys, or about how many
	// the memory has room for, if that is less and KeysBound is not BoundMaxKeys.
	Keys      int
	KeysBound KeysBound
}

// KeysBound is what limits the number of keys.
type KeysBound string

// What limits the number of keys.
const (
	BoundMaxKeys       KeysBound = "max_keys"
	BoundMemory        KeysBound = "memory"
	BoundStandbyMemory KeysBound = "memory of a standby"
)

// Memory returns what the node takes at this moment.
func (n *Node) Memory() MemoryUse {
	m := &n.memory
	use := MemoryUse{
		Limit: m.max.Load(), Taken: m.total.Load(), Standbys: m.forStandbys(),
		Locks: m.taken[memoryOfLocks].Load(), Waiters: m.taken[memoryOfWaiters].Load(),
		Connections: m.taken[memoryOfConns].Load(),
		Replies:     m.taken[memoryOfReplies].Load(), Requests: m.taken[memoryOfRequests].Load(),
		Keys: n.options.Load().MaxKeys, KeysBound: BoundMaxKeys,
	}
	if m.fixedKeys.Load() {
		return use
	}
	// More keys are taken to be as long as those that there are.
	keys := n.quota.used.Load()
	each := int64(lockcore.LockBytes(0))
	if keys >= numShards*idleLocks {
		each = max(each, use.Locks/keys)
	}
	use.bound(keys+(use.Limit-use.Taken)/each, use.Limit, BoundMemory)
	use.bound(keys+(use.Standbys-use.Locks-use.Waiters)/each, use.Standbys, BoundStandbyMemory)
	return use
}

// idleLocks is about how many released locks each table keeps, which count as taken.
const idleLocks = 256

// bound lowers the number of keys to what a limit has room for, if there is one.
func (u *MemoryUse) bound(keys, limit int64, by KeysBound) {
	if limit > 0 && keys < int64(u.Keys) {
		u.Keys, u.KeysBound = int(max(0, keys)), by
	}
}

// waitingBytes is what a connection has told memory of what waits there.
type waitingBytes int

// follow tells memory how many bytes wait. It reports whether there is no room for more
// than there was before.
func (w *waitingBytes) follow(m *memory, use memoryUse, bytes int) (full bool) {
	if bytes <= fewBytes {
		bytes = 0
	}
	change := bytes - int(*w)
	if change == 0 || m == nil {
		return false
	}
	m.take(use, change)
	*w = waitingBytes(bytes)
	return change > 0 && !m.fits(use)
}

// memoryMessage is a control message: a node that asks for a copy says how many bytes of
// locks and waiters it has room for. A node of a release before this one reads nothing in it.
type memoryMessage struct {
	Memory *int64 `json:"Memory,omitempty"`
}

// forCopy is how much that is; 0 for no bound.
func (m *memory) forCopy() int64 {
	if m.fixedKeys.Load() {
		return 0
	}
	return m.max.Load()
}

// tellMemory tells a node that is followed how many bytes there are for its copy; 0 for no bound.
func (n *Node) tellMemory(l *link) {
	l.queue(oplog.AppendControl(nil, memoryMessage{Memory: &n.control.copy.room}))
}

// renewMemory is called after the options have changed, with control.mu held.
func (n *Node) renewMemory() {
	r := &n.control.copy
	room := n.memory.forCopy()
	if room == r.room {
		return
	}
	r.room, r.again = room, n.now()
	if l := n.control.links[r.from]; l != nil {
		n.tellMemory(l)
	}
}

// hearsMemory takes in how much room a peer has for its copy.
func (n *Node) hearsMemory(l *link, room int64) {
	l.memory = max(0, room)
	if l.standby != nil {
		n.listStandbys()
	}
}

// copyRetry is how long after a copy that was too large for this node it asks for one again.
const copyRetry = 5 * time.Minute

var errNoMemory = errors.New("this node has not enough memory for a copy of the locks")

// refuseCopy ends a copy that takes more memory than this node has. A standby without locks
// can still take over; one that was killed cannot.
func (n *Node) refuseCopy(l *link) {
	r := &n.control.copy
	n.logger.Load().Warn("this node has not enough memory for a copy of the locks; give all nodes as much",
		zap.String("event", "copy-too-large"), zap.String("peer", l.addr), zap.Int64("memory", n.memory.max.Load()), zap.Int64("taken", n.memory.copied()))
	if r.fetches {
		// What has come is more than nothing: this node is about to be active.
		r.from, r.fetches, r.begun = "", false, false
		n.fetched(l.addr, false)
		return
	}
	r.refused, r.again = true, n.now().Add(copyRetry)
	r.begun, r.received, r.parts = false, 0, nil
	clear(r.have[:])
	r.position = oplog.Position{}
	n.clearTables()
	if n.control.unvoided {
		n.endStored() // The active node has had it, and it must not count weeks later.
	}
	l.wire.Close(errNoMemory) // So the active node learns that it has no copy here.
}

// retryCopy asks for a copy again: there may be fewer locks, or more memory.
func (n *Node) retryCopy() {
	c := &n.control
	if following := c.machine.Following(); !c.reigns && c.copy.refused && n.now() >= c.copy.again && following != "" {
		n.join(following, c.machine.Generation(), false)
	}
}

// copyTrouble says that a node has not enough memory for its copy; empty if it has.
func (n *Node) copyTrouble(addr string) string {
	c := &n.control
	l := c.links[addr]
	switch {
	case addr == c.cluster.Advertise && !c.reigns && c.copy.refused:
		return errNoMemory.Error()
	case c.reigns && l != nil && l.memory > 0 && l.memory+l.memory/2 < n.memory.copied():
		return fmt.Sprintf("it has memory for %d MB of locks, and there are %d MB", l.memory/1e6, n.memory.copied()/1e6)
	}
	return ""
}
