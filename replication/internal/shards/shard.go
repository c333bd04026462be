package shards

import (
	"slices"
	"sync"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
)

// Receiver is a client connection. Every non-nil [lockcore.Effect.Conn] must implement it. Its
// methods are called under a shard's mutex.
type Receiver interface {
	// Deliver queues the reply to an effect. The requester caused the effect, and may be nil. With
	// synchronous replication the reply waits for the log entry at index.
	Deliver(e *lockcore.Effect, requester Receiver, index uint64)
	// Owner identifies the client.
	Owner() *lockcore.Owner
	// MayReleaseAny reports whether the client may release the key regardless of its holder. It is
	// only called for the requester.
	MayReleaseAny(key []byte) bool
}

// Recorder takes the decisions that other nodes, or a restart, must know.
type Recorder interface {
	// Record copies the entries, which encode the effects that change a table. It returns the index of
	// the last entry, and whether there is something to send. If batched is set, the requester sends it later.
	Record(effects []lockcore.Effect, entries oplog.Encoded, batched bool) (index uint64, mustSend bool)
}

// Observer sees every decision, under the shard's mutex. It must not keep the effects.
type Observer interface {
	Observe(shard int, effects []lockcore.Effect, cause Cause)
}

// Cause says why a table made a decision. It is zero for the passing of time.
type Cause struct {
	// Requester is the connection whose request is being processed.
	Requester Receiver
	// ForcedBy is the operator who released the lock by force, or removed the waiter.
	ForcedBy *Operator
	// MergedToken is the token of another node's lock that is being merged.
	MergedToken uint64
}

// Shard is one table with its mutex and its timer. The fields that every request uses come first, so
// that they take few cache lines.
type Shard struct {
	set   *Set
	index int

	mu sync.Mutex
	// Table may be used between Lock and Commit or Unlock.
	Table *lockcore.Table
	// latest is the table's time. Callers read the clock before they get the mutex, so their
	// instants can arrive out of order.
	latest  lockcore.Instant
	alarmAt lockcore.Instant
	// entries wait for the journal.
	entries       oplog.Encoded
	keys, waiters quota.Credit
	// closedConns and deferred wait for the next decision.
	closedConns []Receiver
	deferred    map[Receiver]func()
	// expiries are logged by the next Commit.
	expiries []expiry
	// watchers has the pools with waiters, under their names and members. The next Commit wakes those in touched.
	watchers map[string][]*pool
	touched  []*pool
	// members has the keys that belong to a pool, with or without waiters.
	members map[string]*member
	// monitored has the keys whose grants the table notes.
	monitored map[string]bool

	// counted is the shard's part of the sum in the set's sizeLimit.
	counted int64

	tally Tally
	alarm env.Alarm
	// LoadedAt is the time of the snapshot that has filled the table, or 0 once the table is emptied or
	// decides. In a quorum it can be ahead of the log's time.
	LoadedAt lockcore.Instant
}

// Index returns the shard's number.
func (s *Shard) Index() int { return s.index }

// Time returns the table's time at its latest call. The caller holds the mutex.
func (s *Shard) Time() lockcore.Instant { return s.latest }

// Lock takes the mutex and returns the instant to pass to the table. It reports whether the table
// may decide. Either way the caller must call Commit or Unlock.
func (s *Shard) Lock(now lockcore.Instant) (at lockcore.Instant, mayDecide bool) {
	s.mu.Lock()
	s.latest = max(s.latest, s.set.Time(now))
	if !s.set.state.MayDecide(now) {
		return s.latest, false
	}
	if s.closedConns != nil || s.deferred != nil {
		s.catchUp()
	}
	return s.latest, true
}

// Unlock releases the mutex when the table has decided nothing.
func (s *Shard) Unlock() { s.mu.Unlock() }

// Commit publishes the effects and releases the mutex. It reports whether the recorder has added any.
func (s *Shard) Commit(effects []lockcore.Effect, cause Cause) (recorded bool) {
	recorded = s.Publish(effects, cause)
	s.setAlarm()
	if s.set.IsSizeLimited() {
		s.countSize()
	}
	if s.expiries == nil && s.touched == nil {
		s.mu.Unlock()
		return recorded
	}

	touched := s.touched
	s.touched = nil
	s.unlockAndLogExpiries()
	for _, p := range slices.Compact(touched) {
		recorded = s.set.Pools.wake(p, cause.Requester) || recorded
	}
	return recorded
}

// Publish records, counts and answers the effects, and keeps the mutex for another decision.
func (s *Shard) Publish(effects []lockcore.Effect, cause Cause) (recorded bool) {
	index, recorded := s.record(effects, cause.Requester != nil)
	for _, o := range s.set.Observers {
		o.Observe(s.index, effects, cause)
	}
	for i := range effects {
		e := &effects[i]
		s.tally.count(e, cause.ForcedBy != nil)
		if e.Conn != nil {
			e.Conn.(Receiver).Deliver(e, cause.Requester, index)
		}
		if e.Kind == lockcore.Expired && !e.Planned {
			s.noteExpiry(e)
		} else if e.Kind == lockcore.Refused {
			s.noteRefusal(e)
		}
	}
	if s.watchers != nil {
		s.touchPools(effects)
	}
	return recorded
}

// With calls f under the mutex, whether or not the node may decide. Use it to read the table, or
// to update a standby's copy.
func (s *Shard) With(now lockcore.Instant, f func(t *lockcore.Table, at lockcore.Instant)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = max(s.latest, s.set.Time(now))
	f(s.Table, s.latest)
}

// Replay calls f under the mutex, for a caller that passes the table its own instants.
func (s *Shard) Replay(f func(t *lockcore.Table)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s.Table)
}

// Defer runs f under the mutex before the next decision. It replaces an earlier f for the same
// connection. The caller holds the mutex.
func (s *Shard) Defer(conn Receiver, f func()) {
	if s.deferred == nil {
		s.deferred = make(map[Receiver]func())
	}
	s.deferred[conn] = f
}

// catchUp does the work that had to wait. The grace of disconnected waiters begins only now.
func (s *Shard) catchUp() {
	for _, conn := range s.closedConns {
		for s.Table.Waits(conn) {
			s.Publish(s.Table.Departed(s.latest, conn), Cause{})
		}
	}
	for _, f := range s.deferred {
		f()
	}
	s.closedConns, s.deferred = nil, nil
	s.setAlarm()
}

// disconnect removes one batch of a connection's waiters, and reports whether more remain.
func (s *Shard) disconnect(now lockcore.Instant, conn Receiver) (more bool) {
	at, ok := s.Lock(now)
	if !ok {
		if s.Table.Waits(conn) {
			s.closedConns = append(s.closedConns, conn)
		}
		s.Unlock()
		return false
	}
	if s.Table.Waits(conn) {
		s.touchAllPools()
	}
	effects := s.Table.Disconnect(at, conn)
	more = s.Table.Waits(conn)
	s.Commit(effects, Cause{})
	return more
}

// setAlarm only ever moves the alarm earlier. An alarm that fires too early sets itself again, so
// a release does not touch the timer.
func (s *Shard) setAlarm() {
	if due := s.Table.DueBefore(s.alarmAt); due < s.alarmAt {
		s.alarmAt = due
		s.set.env.SetAlarm(&s.alarm, due.Until(s.set.Time(s.set.env.Now())))
	}
}

// expire ends the leases, waits and graces that are due.
func (s *Shard) expire() {
	at, ok := s.Lock(s.set.env.Now())
	s.alarmAt = lockcore.Never
	if !ok {
		s.Unlock() // Set.Resume sets the alarm again.
		return
	}
	s.Commit(s.Table.Tick(at), Cause{})
}

// noteRefusal counts a refusal that an identity's quota has caused.
func (s *Shard) noteRefusal(e *lockcore.Effect) {
	if r := e.Refusal; !e.Echo && (r == lockcore.OwnKeys || r == lockcore.OwnWaiters || r == lockcore.OwnPlaces) {
		s.set.ledger.Reached.Note(quota.IdentityQuota)
	}
}

// expiry is a lock that has expired. by shortened its lease, and may be nil.
type expiry struct {
	Lock
	by *lockcore.Owner
}

// noteExpiry records the time of an expiry, and keeps it for the log if others waited. The caller holds the mutex.
func (s *Shard) noteExpiry(e *lockcore.Effect) {
	s.set.expiredAt.Store(int64(s.set.env.Now()))
	if e.Waiters == 0 {
		return
	}
	s.expiries = append(s.expiries, expiry{Lock{Key: string(e.Key), Token: e.Token, Holder: e.Owner.Named(), Waiters: e.Waiters}, e.By()})
}

// unlockAndLogExpiries logs outside the mutex, because thousands of leases can expire at once.
func (s *Shard) unlockAndLogExpiries() {
	expiries := s.expiries
	s.expiries = nil
	s.mu.Unlock()
	for _, l := range expiries {
		identity := zap.Skip()
		if l.Holder.Identity != "" {
			identity = zap.String("identity", l.Holder.Identity)
		}
		s.set.env.ClientLog().With(ByFields(l.by)...).Info("lease expired while others waited", zap.String("event", "lease-expired"),
			zap.String("key", l.Key), zap.String("token", wire.FormatToken(l.Token)), zap.Int("waiters", l.Waiters),
			identity, zap.String("client", l.Holder.Client), logline.ClientName(l.Holder.Client), zap.String("client_addr", l.Holder.Addr))
	}
}
