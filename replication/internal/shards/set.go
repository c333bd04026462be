package shards

import (
	"bytes"
	"hash/crc32"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/campaign"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// Count is the number of shards. It is well above the number of cores, so that two connections
// rarely need the same one. Fewer shards, or another hash to choose one, are no faster. It is part of
// the peer protocol, and each shard has one of 64 bits in a mask.
const Count = 64

// Set is all shards of a node. Its methods may be called concurrently.
type Set struct {
	// Observers must be set before the first decision.
	Observers []Observer
	// OnDemote is called while the tables still have this node's last decisions. It may be nil.
	OnDemote func()
	// OnUndo is told for how long the tables had made decisions that they now lose. It may be nil.
	OnUndo   func(time.Duration)
	recorder atomic.Pointer[Recorder]

	env    *env.Env
	state  *service.State
	ledger *quota.Ledger
	clock  clock

	size       sizeLimit
	unwritten  unwritten
	shards     [Count]Shard
	Tokens     Tokens
	LastGrants LastGrants
	Pools      Pools

	expiredAt atomic.Int64
}

// ExpiredAt returns when the last lease ran out that was not meant to, or 0.
func (set *Set) ExpiredAt() lockcore.Instant { return lockcore.Instant(set.expiredAt.Load()) }

// New returns empty shards.
func New(e *env.Env, state *service.State, ledger *quota.Ledger) *Set {
	set := &Set{env: e, state: state, ledger: ledger}
	set.Pools = Pools{set: set, byName: make(map[string]*pool)}
	set.LastGrants = LastGrants{
		Urgent: make(chan struct{}, 1), Alerting: make(chan struct{}, 1),
		known: make(GrantList), changed: make(map[string]uint64),
	}
	for i := range set.shards {
		s := &set.shards[i]
		s.set, s.index = set, i
		s.monitored = make(map[string]bool)
		ledger.Keys.Attach(&s.keys)
		ledger.Waiters.Attach(&s.waiters)
		s.Table = lockcore.NewTable(&set.Tokens, &s.keys, s.limits())
		s.alarm.Func, s.alarmAt = s.expire, lockcore.Never
	}
	return set
}

// SetRecorder names the recorder of all later decisions. Call it before the first one.
func (set *Set) SetRecorder(r Recorder) { set.recorder.Store(&r) }

func (s *Shard) limits() lockcore.Limits {
	o, l := s.set.env.Options(), s.set.ledger
	return lockcore.Limits{
		MaxWaiters: o.MaxWaitersPerKey, Grace: o.ReconnectGrace,
		Memory: &l.Memory, Waiters: &s.waiters, Accounts: l, Counted: o.Access != nil, Shortages: l,
		HolderFits: s.holderFits, IsCandidate: campaign.IsCandidate,
	}
}

// Configure applies the current options to the tables.
func (set *Set) Configure() {
	set.each(func(s *Shard) { s.Table.SetLimits(s.limits()) })
	set.monitor()
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Of returns the shard of a key.
func (set *Set) Of(key []byte) *Shard { return &set.shards[crc32.Checksum(key, castagnoli)%Count] }

// At returns the shard with the given index.
func (set *Set) At(index int) *Shard { return &set.shards[index] }

// each calls f for one shard after the other, under its mutex.
func (set *Set) each(f func(s *Shard)) {
	for i := range set.shards {
		s := &set.shards[i]
		s.mu.Lock()
		f(s)
		s.mu.Unlock()
	}
}

// now advances the table's time to the present. The caller holds the mutex.
func (s *Shard) now() lockcore.Instant {
	s.latest = max(s.latest, s.set.Time(s.set.env.Now()))
	return s.latest
}

// Suspend waits for the decisions under way and stops the timers. Call it after the service state
// has left Deciding.
func (set *Set) Suspend() {
	set.each(func(s *Shard) {
		s.alarm.Stop()
		s.alarmAt = lockcore.Never
	})
}

// Resume restarts the timers. Call it whenever the node may decide again.
func (set *Set) Resume() {
	set.each(func(s *Shard) {
		switch {
		case set.state.Mode() != service.Deciding:
		case s.closedConns != nil || s.deferred != nil:
			s.alarmAt = s.now() // A waiter that has left may be blocking shared ones.
			set.env.SetAlarm(&s.alarm, 0)
		default:
			s.setAlarm()
		}
	})
}

// Promote turns the read-only copies into tables that can decide, and that await their waiters.
//
// A series of handoffs does not restart a waiter's reconnect_grace.
func (set *Set) Promote() { set.promote((*lockcore.Table).PromoteInOrder) }

// PromoteIncomplete is like Promote for copies that may lack the last decisions. It awaits no waiter,
// because one that was granted in such a decision never returns.
func (set *Set) PromoteIncomplete() { set.promote((*lockcore.Table).Promote) }

func (set *Set) promote(promote func(*lockcore.Table, lockcore.Instant)) {
	set.each(func(s *Shard) {
		promote(s.Table, s.now())
		s.closedConns = nil
	})
}

// ProlongLeases gives every holder time to renew its lease after an outage.
func (set *Set) ProlongLeases() {
	floor := set.env.Options().LeaseFloor
	set.each(func(s *Shard) { s.Publish(s.Table.ProlongUnlessFinal(s.now(), floor), Cause{}) })
}

// Demote turns the suspended tables into read-only copies. It returns the waiters whose clients
// cannot resend their acquires. The caller must treat them as new requests.
func (set *Set) Demote() (dequeued []lockcore.Effect) {
	if set.OnDemote != nil {
		set.OnDemote()
	}
	set.each(func(s *Shard) {
		for _, e := range s.Table.Demote(s.now()) {
			e.Key = bytes.Clone(e.Key)
			dequeued = append(dequeued, e)
		}
		s.closedConns, s.deferred = nil, nil
	})
	return dequeued
}

// Clear discards all locks and waiters without publishing anything.
func (set *Set) Clear() {
	set.each(func(s *Shard) {
		s.Table.Clear()
		s.LoadedAt = 0
	})
}

// Disconnect removes a connection's waiters from all queues. Resendable acquires keep their places
// for the grace period. The caller must not queue anything for the connection afterwards.
func (set *Set) Disconnect(now lockcore.Instant, conn Receiver) {
	for i := range set.shards {
		for set.shards[i].disconnect(now, conn) {
		}
	}
}

// HasWaiters reports whether any acquire waits on the connection.
func (set *Set) HasWaiters(conn Receiver) (found bool) {
	set.each(func(s *Shard) { found = found || s.Table.Waits(conn) })
	return found
}

// Items returns the number of holders and waiters. It takes no shard's mutex.
func (set *Set) Items() int { return set.ledger.Keys.Used() + set.ledger.Waiters.Used() }

// ItemsAtMost is a cheaper Items whose result may be some thousands too high.
func (set *Set) ItemsAtMost() int {
	return set.ledger.Keys.UsedAtMost() + set.ledger.Waiters.UsedAtMost()
}

// HasShared reports whether any holder or waiter is shared.
func (set *Set) HasShared() (found bool) {
	set.each(func(s *Shard) { found = found || s.Table.Shared() > 0 })
	return found
}

// Walk visits all locks and waiters, one shard at a time.
func (set *Set) Walk(held func(*lockcore.Held), waiting func(*lockcore.Waiting)) {
	set.each(func(s *Shard) { s.Table.Snapshot(s.now(), held, waiting) })
}
