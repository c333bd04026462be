// Package outbox queues the replies of one client connection and writes them to its socket.
//
// There are three ways to write: [Outbox.Flush] blocks, [Outbox.TryFlush] writes what the socket
// takes at once, and [Outbox.FlushAsync] leaves it to a goroutine.
//
// # Invariants
//
//  1. Adding a reply never blocks, so it is safe under a shard's mutex.
//  2. Replies leave in the order added. One that waits for standbys delays all behind it.
//  3. The caller that adds to an idle outbox must flush it. So no reply lies there forgotten.
//  4. No reply leaves before the journal has its decision.
//  5. [Release] never touches the disk, so an engine may call it under its mutex.
package outbox

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/cpu"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// Shared is common to all outboxes of a node.
type Shared struct {
	Env    *env.Env
	Memory *quota.Memory
	Gate   *service.Gate
	// Journal may be nil.
	Journal Committer

	// The padding keeps writes to the rest from evicting the fields above from the caches of all cores.
	_            cpu.CacheLinePad
	BytesWritten atomic.Uint64
	// commits has the outboxes that wait for a write, and syncs those that wait for a sync. The first never
	// wait behind the second.
	commits, syncs commitQueue
}

// Committer is the part of the journal that replies wait for.
type Committer interface {
	// NextWrite returns the number of the write that covers all decisions so far.
	NextWrite() uint64
	// Written reports whether that write is over.
	Written(write uint64) bool
	// CommitUpTo waits for that write. If it returns false, the replies must not leave.
	CommitUpTo(write uint64) bool
	// CommitWaits reports whether the next write would wait for a disk.
	CommitWaits() bool
	// CommitTime estimates how long it would wait.
	CommitTime() time.Duration

	// SyncFor returns the number of a write that must also be synced before the reply to an effect leaves, or 0.
	SyncFor(e *lockcore.Effect) uint64
	// Synced and SyncUpTo are like Written and CommitUpTo for that number.
	Synced(write uint64) bool
	SyncUpTo(write uint64) bool
}

// Listener is the connection that owns an outbox. Its methods must not block.
type Listener interface {
	// Overflowed is called when the client leaves too many replies unread, or for too long.
	Overflowed()
	// Abort is called when a write has failed, to the socket or to the journal.
	Abort()
	// Wake is called after each flush.
	Wake()
}

// Outbox holds the unwritten replies of a connection. Its methods may be called concurrently.
type Outbox struct {
	shared     *Shared
	socket     *eventloop.Socket
	listener   Listener
	gateWaiter service.GateWaiter

	mu  sync.Mutex
	buf []byte
	// barriers are the offsets in buf from which replies wait for standbys.
	barriers []barrier
	state    state
	// decided reports whether buf may have the reply to a decision. Other replies, such as a pong, do
	// not wait for the journal.
	decided bool
	// write is the journal's write that covers these decisions, or 0 if it is not known yet.
	write uint64
	// takenWrite is the same for the last replies that a writer has taken.
	takenWrite uint64
	// sync is the last write that must be synced for a reply, or 0.
	sync uint64
	// writing reports whether a writer has taken bytes, and has yet to look for more.
	writing bool
	// recentlyUsed reports whether anything was written since the last Housekeep.
	recentlyUsed bool
	charge       quota.Charge

	// writeLock admits one writer, which also owns taken and the content of spare. It is a channel
	// because a write can take long, and virtual time in tests stands still while a goroutine awaits
	// a mutex.
	writeLock chan struct{}
	spare     []byte
	taken     replies
	// dropped tells a writer that returns from the disk not to send what it has taken.
	dropped atomic.Bool
	// writingSince is the start of the current blocking write, or 0.
	writingSince atomic.Int64
}

type state uint8

const (
	idle state = iota
	flushScheduled
	closed
)

// New returns an empty outbox.
func New(shared *Shared, socket *eventloop.Socket, listener Listener) *Outbox {
	o := &Outbox{shared: shared, socket: socket, listener: listener, writeLock: make(chan struct{}, 1)}
	o.gateWaiter.Replies = o
	return o
}

// Add queues a reply that tells of no decision, and reports whether the caller must flush.
func (o *Outbox) Add(r *wire.Reply) (mustFlush bool) {
	o.mu.Lock()
	return o.storeAndUnlock(wire.AppendReply(o.buf, r))
}

// AddEffect is like Add for the reply to an effect.
func (o *Outbox) AddEffect(e *lockcore.Effect) (mustFlush bool) {
	o.mu.Lock()
	o.decided, o.write = true, 0
	return o.storeAndUnlock(appendEffect(o.buf, e))
}

// NoteDecision makes the next reply wait for the journal. Call it for a decision that has no reply,
// after that decision is recorded.
func (o *Outbox) NoteDecision() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.decided, o.write = true, 0
}

// NoteLease makes the next replies wait for a sync, if the journal wants one for the effect. Call it before adding
// a reply that tells of the effect, and only for one that may need a sync.
func (o *Outbox) NoteLease(e *lockcore.Effect) {
	if o.shared.Journal == nil {
		return
	}
	if write := o.shared.Journal.SyncFor(e); write != 0 {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.sync = max(o.sync, write)
	}
}

// EndBatch ties the queued replies to the journal's next write. Otherwise they would also wait for
// what other event loops decide until the flush, and each connection would cause a write of its own.
func (o *Outbox) EndBatch() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noteWrite()
}

// AddLine is like AddEffect for an encoded reply without its newline.
func (o *Outbox) AddLine(line []byte) (mustFlush bool) {
	o.mu.Lock()
	o.decided, o.write = true, 0
	return o.storeAndUnlock(append(append(o.buf, line...), '\n'))
}

func (o *Outbox) storeAndUnlock(buf []byte) (mustFlush bool) {
	if o.state == closed {
		o.mu.Unlock()
		return false
	}
	mustFlush = o.state == idle
	o.buf, o.state = buf, flushScheduled
	overflow := o.updateCharge() || len(buf) > o.shared.Env.Options().MaxOutbox
	o.mu.Unlock()
	if overflow {
		o.listener.Overflowed()
		return false
	}
	return mustFlush
}

func (o *Outbox) updateCharge() (exceeded bool) {
	return o.charge.Update(o.shared.Memory, quota.ForReplies, cap(o.buf)+cap(o.spare))
}

// Size returns the number of queued bytes.
func (o *Outbox) Size() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.buf)
}

// replies are bytes on their way to the socket.
type replies struct {
	data []byte
	// decided reports whether they wait for the journal's write with the given number.
	decided bool
	write   uint64
	// sync is the write that must be synced too, or 0.
	sync uint64
}

// take removes the bytes that may be written now, or returns nil. The caller holds writeLock.
func (o *Outbox) take() []byte { return o.commit(o.takeQueued()) }

// commit returns the bytes once the journal has their decisions. If that fails, or if the replies were
// dropped meanwhile, it ends the connection and returns nil.
func (o *Outbox) commit(r replies) []byte {
	if !r.decided {
		return r.data
	}
	journal := o.shared.Journal
	if journal.CommitUpTo(r.write) && (r.sync == 0 || journal.SyncUpTo(r.sync)) && !o.dropped.Load() {
		return r.data
	}

	o.mu.Lock()
	o.discard()
	o.mu.Unlock()
	o.listener.Abort()
	return nil
}

// discard drops the queued replies and all later ones. The caller holds mu.
func (o *Outbox) discard() {
	o.state = closed
	o.buf, o.barriers = nil, nil
}

func (o *Outbox) takeQueued() (r replies) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.state == closed:
		return r
	case len(o.buf) == 0:
	case len(o.barriers) > 0:
		r.data = o.takeAcknowledged()
	default:
		r.data = o.buf
		o.buf, o.spare = o.spare[:0], r.data
	}
	if o.writing = r.data != nil; !o.writing {
		o.state = idle
		return r
	}
	o.noteWrite()
	o.takenWrite = o.write
	r.decided, r.write, r.sync = o.decided && o.shared.Journal != nil, o.write, o.sync
	o.decided, o.recentlyUsed = o.decided && len(o.buf) > 0, true
	return r
}

// noteWrite finds the write of the journal that the decisions so far need. A decision is recorded
// before its reply is added. The caller holds mu.
func (o *Outbox) noteWrite() {
	if o.decided && o.write == 0 && o.shared.Journal != nil {
		o.write = o.shared.Journal.NextWrite()
	}
}

// maxKeptBuffers is the capacity above which even a busy outbox frees its buffers after a peak.
const maxKeptBuffers = 512 << 10

// Housekeep reports a write that has blocked for the client timeout. It also frees unused buffers,
// so that an idle connection costs little.
func (o *Outbox) Housekeep(now lockcore.Instant) {
	if !o.tryLockWrites() {
		since := lockcore.Instant(o.writingSince.Load())
		if since != 0 && since.Add(o.shared.Env.Options().ClientTimeout) <= now {
			o.listener.Overflowed()
		}
		return
	}
	o.mu.Lock()
	if len(o.buf) == 0 && (!o.recentlyUsed || cap(o.buf)+cap(o.spare) > maxKeptBuffers) {
		o.buf, o.spare = nil, nil
		o.barriers = append([]barrier(nil), o.barriers...)
	}
	o.recentlyUsed = false
	o.updateCharge()
	o.mu.Unlock()
	<-o.writeLock
}

// Close discards the queued replies and all later ones. It waits for the current write, so
// interrupt the socket first.
func (o *Outbox) Close() {
	o.mu.Lock()
	o.discard()
	o.mu.Unlock()
	o.lockWrites()
	o.mu.Lock()
	o.spare = nil
	o.updateCharge()
	o.mu.Unlock()
	<-o.writeLock
}
