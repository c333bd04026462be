package client

import (
	"fmt"
	"time"
)

// WithMargin gives the work time to stop before the key can pass to another holder. A lock that
// could not be renewed is lost, with [ErrLeaseOver], when only d is left of its lease. The key stays
// locked until the release or [Lock.Deadline].
//
// The client also renews d earlier, so the lock still survives an outage of two thirds of its lease.
// d must be at most a quarter of the lease, and counts as a quarter while [Lock.Renew] makes the
// lease too short for it. The default is 0.
func WithMargin(d time.Duration) LockOption {
	return func(o *lockOptions) error {
		if d < 0 {
			return fmt.Errorf("margin of %s: must not be negative", d)
		}
		o.margin = d
		return nil
	}
}

// maxMargin returns the longest margin of a lease. A third would leave no time between renewals.
func maxMargin(lease time.Duration) time.Duration { return lease / 4 }

// expiry is the end of a lease, as instants of Client.now.
type expiry struct {
	// deadline is the earliest time at which the server frees the key.
	deadline int64
	// lostAt is when the holder is told, which is the margin before deadline.
	lostAt int64
}

// orEarlier returns the expiry that is safe if either of the two may apply.
func (e expiry) orEarlier(other expiry) expiry {
	return expiry{deadline: min(e.deadline, other.deadline), lostAt: min(e.lostAt, other.lostAt)}
}

// lostAt, expiry and applyExpiry need l.mu, once other goroutines can reach the lock.

func (l *Lock) lostAt() int64 { return l.deadline - l.notice }

func (l *Lock) expiry() expiry { return expiry{deadline: l.deadline, lostAt: l.lostAt()} }

func (l *Lock) applyExpiry(e expiry) {
	l.deadline = e.deadline
	l.notice = e.deadline - e.lostAt
}

// marginOf returns the lock's margin under a lease of the given length.
func (l *Lock) marginOf(lease time.Duration) time.Duration { return min(l.margin, maxMargin(lease)) }

// expiryOf returns the expiry of a lease that begins at start.
func (l *Lock) expiryOf(start int64, lease time.Duration) expiry {
	deadline := start + int64(lease)
	return expiry{deadline: deadline, lostAt: deadline - int64(l.marginOf(lease))}
}

// renewalStep is the distance between the instants at which a client renews its locks. Renewals that
// are due together share a write, and the server wakes once for all of them. A longer step would make
// other requests wait behind larger batches.
const renewalStep = 10 * time.Millisecond

// renewalOf returns when to renew a lease that begins at start. That leaves at least two thirds of the
// lease for retries before the holder is told.
func (l *Lock) renewalOf(start int64, lease time.Duration) int64 {
	interval := lease/3 - l.marginOf(lease)
	if limit := l.client.opts.maxRenewalInterval; limit != 0 {
		interval = min(interval, limit)
	}
	due := start + int64(interval)
	if l.client.harnessed() {
		return due // A test that moves the clock expects exact times.
	}

	step := min(renewalStep, interval/100) // This adds at most one renewal in a hundred.
	return int64(time.Duration(due).Truncate(step))
}
