package store

import (
	"fmt"
	"iter"
	"math"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// bootTime is a reading of the machine's boot clock, which no operator can set. It is zero if the system
// has none.
type bootTime struct {
	boot   uint64
	uptime time.Duration
}

func readBootClock(e *env.Env) bootTime {
	if e.Boot == 0 || e.Uptime == nil {
		return bootTime{}
	}
	return bootTime{e.Boot, e.Uptime()}
}

// noteDowntime measures the time since the state was written. Within one boot of the machine the boot
// clock counts, and otherwise the wall clock.
func (s *State) noteDowntime(e *env.Env) {
	s.downtime = e.Wall().Sub(s.Written)
	if now := readBootClock(e); now.boot != 0 && now.boot == s.writtenAt.boot {
		s.downtime = now.uptime - s.writtenAt.uptime
	}
	s.downtime = max(0, s.downtime)
	s.readAt = e.Now()
}

// Downtime returns the time since the state was written.
func (s *State) Downtime(now lockcore.Instant) time.Duration {
	return s.downtime + min(now.Since(s.readAt), math.MaxInt64-s.downtime)
}

// Restored yields all holders with their times as of now. Leases keep their floor, because their holders
// could not renew them.
func (s *State) Restored(now lockcore.Instant, o *config.Options) iter.Seq[*lockcore.Held] {
	return s.aged(now, func(h *lockcore.Held) bool {
		h.Left = max(h.Left, o.LeaseFloorOf(h))
		return true
	})
}

// Running yields the holders whose leases have not ended, with their times as of now. s may be nil.
func (s *State) Running(now lockcore.Instant) iter.Seq[*lockcore.Held] {
	return s.aged(now, func(h *lockcore.Held) bool { return h.Left > 0 })
}

// Holders yields all holders with their times as of now, also those whose leases have ended. s may be nil.
func (s *State) Holders(now lockcore.Instant) iter.Seq[*lockcore.Held] {
	return s.aged(now, func(*lockcore.Held) bool { return true })
}

// aged subtracts the downtime from a copy of each holder, and yields those that keep accepts.
func (s *State) aged(now lockcore.Instant, keep func(*lockcore.Held) bool) iter.Seq[*lockcore.Held] {
	return func(yield func(*lockcore.Held) bool) {
		if s == nil {
			return
		}

		downtime := s.Downtime(now)
		var h lockcore.Held
		for _, h = range s.Held {
			h.Left = max(h.Left-downtime, 0)
			h.Age += min(downtime, math.MaxInt64-h.Age)
			if keep(&h) && !yield(&h) {
				return
			}
		}
	}
}

// waiters yields the waiters with their times as of now.
func (s *State) waiters(now lockcore.Instant) iter.Seq[*lockcore.Waiting] {
	downtime := s.Downtime(now)
	return func(yield func(*lockcore.Waiting) bool) {
		for _, w := range s.Waiting {
			if w.Left != lockcore.Forever {
				w.Left = max(w.Left-downtime, 0)
			}
			w.Age += min(downtime, math.MaxInt64-w.Age)
			if !yield(&w) {
				return
			}
		}
	}
}

func (s *State) fill(set *shards.Set, now lockcore.Instant, o *config.Options) (err error) {
	for h := range s.Restored(now, o) {
		set.Tokens.Observe(h.Token)
		set.Of(h.Key).With(now, func(t *lockcore.Table, at lockcore.Instant) { err = t.RestoreHeld(at, h) })
		if err != nil {
			return fmt.Errorf("restoring the lock %q: %w", h.Key, err)
		}
	}
	for w := range s.waiters(now) {
		set.Of(w.Key).With(now, func(t *lockcore.Table, at lockcore.Instant) { err = t.RestoreWaiting(at, w) })
		if err != nil {
			return fmt.Errorf("restoring a waiter for %q: %w", w.Key, err)
		}
	}
	return nil
}
