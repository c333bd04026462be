package shards

import (
	"sync/atomic"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
)

// sizeLimit bounds the bytes that the holders take in a snapshot. The shards count only while it is on.
type sizeLimit struct {
	on          atomic.Bool
	most, taken atomic.Int64
}

// savedSize is [Set.SavedSize] for one table.
func savedSize(t *lockcore.Table) (holders, waiters int64) {
	holders = int64(t.HolderTextBytes()) + int64(t.Leases())*oplog.RecordOverhead
	waiters = int64(t.TextBytes()-t.HolderTextBytes()) + int64(t.Waiting())*oplog.RecordOverhead
	return holders, waiters
}

// SavedSize returns sizes that the records of the holders and the waiters do not exceed, however they are renewed or
// age. It visits no lock.
func (set *Set) SavedSize() (holders, waiters int64) {
	set.each(func(s *Shard) {
		h, w := savedSize(s.Table)
		holders, waiters = holders+h, waiters+w
	})
	return holders, waiters
}

// LimitSize makes the tables refuse a new holder that would raise the holders' SavedSize above bytes.
func (set *Set) LimitSize(bytes int64) {
	set.size.most.Store(bytes)
	set.each((*Shard).countSize)
	set.size.on.Store(true)
}

// LiftSizeLimit undoes LimitSize.
func (set *Set) LiftSizeLimit() { set.size.on.Store(false) }

// IsSizeLimited reports whether LimitSize applies.
func (set *Set) IsSizeLimited() bool { return set.size.on.Load() }

// countSize updates the shard's part of the sum. The caller holds the mutex.
func (s *Shard) countSize() {
	holders, _ := savedSize(s.Table)
	s.set.size.taken.Add(holders - s.counted)
	s.counted = holders
}

// holderFits is the shard's [lockcore.Limits.HolderFits].
func (s *Shard) holderFits(textBytes int) bool {
	size := &s.set.size
	if !size.on.Load() {
		return true
	}

	s.countSize()
	needed := int64(textBytes) + oplog.RecordOverhead
	s.counted += needed // This keeps other shards from taking the same room.
	if size.taken.Add(needed) <= size.most.Load() {
		return true
	}

	s.countSize()
	s.set.ledger.Reached.Note(quota.Disk)
	return false
}
