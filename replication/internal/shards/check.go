package shards

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
)

// Check verifies the tables' invariants and the ledger's counters. It blocks all shards at once.
func (set *Set) Check() error {
	for i := range set.shards {
		set.shards[i].mu.Lock()
		defer set.shards[i].mu.Unlock()
	}
	var keys, waiters int
	var lastKey []byte
	holdings := make(map[string]quota.Holdings)
	count := func(key []byte, owner *lockcore.Owner, add quota.Holdings) {
		// Each holder counts as a key, and so does a queue without one. A snapshot has the records
		// of one key together.
		if add.Keys > 0 || !bytes.Equal(key, lastKey) {
			keys++
			lastKey = append(lastKey[:0], key...)
		}
		waiters += add.Waiters
		h := holdings[owner.Identity]
		holdings[owner.Identity] = quota.Holdings{Keys: h.Keys + add.Keys, ExtraBytes: h.ExtraBytes + add.ExtraBytes, Waiters: h.Waiters + add.Waiters}
	}
	for i := range set.shards {
		s := &set.shards[i]
		if err := s.Table.Check(); err != nil {
			return err
		}
		s.Table.Snapshot(s.latest,
			func(h *lockcore.Held) {
				count(h.Key, h.Owner, quota.Holdings{Keys: 1, ExtraBytes: h.ExtraBytes()})
			},
			func(w *lockcore.Waiting) { count(w.Key, w.Owner, quota.Holdings{Waiters: 1}) })
	}
	return errors.Join(
		env.CheckCount("keys", set.ledger.Keys.Used(), keys),
		env.CheckCount("waiters", set.ledger.Waiters.Used(), waiters),
		set.ledger.Check(holdings),
	)
}

// CheckIdle verifies that no waiter could be granted a key after all clients have disconnected.
func (set *Set) CheckIdle() error {
	connected := 0
	set.each(func(s *Shard) {
		if s.closedConns != nil || s.Table.Waiting() == 0 {
			return // catchUp removes the waiters of closed connections.
		}
		s.Table.Snapshot(s.latest, func(*lockcore.Held) {}, func(w *lockcore.Waiting) {
			if !w.Away {
				connected++
			}
		})
	})
	return env.CheckNone("waiters of closed connections", connected)
}

// CheckStopped verifies that no timer runs after the node has stopped.
func (set *Set) CheckStopped() (err error) {
	set.each(func(s *Shard) { err = cmp.Or(err, s.alarm.CheckStopped()) })
	return err
}
