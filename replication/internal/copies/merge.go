package copies

import (
	"iter"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Returning is a copy that is merged into another one.
type Returning struct {
	// Lineage ends at the copy's position. It is nil if nothing is known of its descent.
	Lineage Lineage
	// Holders yields all holders, also those without any time left. The holders of a key are together.
	Holders iter.Seq[*lockcore.Held]
	// Takeover is nil unless the copy is in the tables of a node that has just stepped down. It is called after
	// a holder has been read. Reading many holders takes a while, and an earlier result would make a new lease
	// look older than the takeover.
	Takeover func() Takeover
	// HadStandby reports whether the copy's node had a standby in sync until it ended. If another peer was
	// not in sync, Reached is a place in the log that this peer lacks.
	HadStandby bool
	Reached    Ancestor
}

// Merge is what a returning copy adds to another one.
type Merge struct {
	// Grants yields the running holders that the other copy is not known to have seen end.
	Grants iter.Seq[*lockcore.Held]
	// Renewals yields the other running holders, of which only the leases count. It is nil if the other copy
	// has those too.
	Renewals iter.Seq[*lockcore.Held]
	// Ended has the locks that the returning copy has seen end.
	Ended Ended
	// Replicated reports whether the other copy goes on from a standby in sync. With replication sync, no
	// client has heard of Grants then.
	Replicated bool
	// Outage reports whether the other copy began without any of these locks. No node could renew them, so
	// all holders are due the lease floor.
	Outage bool
}

// Into applies the package's rule. The other copy must be the most recent one of its own last log.
func (r Returning) Into(other Lineage) Merge {
	last := r.Lineage.Last()
	other = other.withWholeLog()
	end, descends := other.endOf(last)
	m := Merge{
		Replicated: r.HadStandby && descends && other.reaches(r.Reached),
		Outage:     other.beganEmpty() && !r.Lineage.isRelated(other),
	}

	if descends && end.Index >= last.Index {
		// At the same index the tokens decide, because a single node counts no entries, and a journal can have
		// a few more than its index says.
		m.Grants = r.running(func(h *lockcore.Held) bool { return end.Index == last.Index && !end.has(h.Token) })
		return m
	}

	// A lock that the other copy has had, and lacks now, may have expired there while its holder renewed it
	// here. So that copy has seen the end only if it had the same lease. A standby in sync had every lease.
	received := other.received(r.Lineage)
	wasKnown := func(h *lockcore.Held) bool {
		return received.has(h.Token) && (m.Replicated || hasFirstLease(h) || r.inheritedLease(h, other))
	}
	m.Grants = r.running(func(h *lockcore.Held) bool { return !wasKnown(h) })
	if len(received) > 0 {
		m.Renewals = r.running(wasKnown)
	}
	m.Ended = r.ended(other)
	return m
}

// inheritedLease reports whether a holder still has the lease that it had before the copies parted. Tombstones
// cannot replace this, because a node keeps none until it has noticed the partition.
func (r Returning) inheritedLease(h *lockcore.Held, other Lineage) bool {
	return r.Takeover != nil && r.Takeover().sharedWith(other).hadLease(h)
}

// running yields the holders with time left that wanted selects.
func (r Returning) running(wanted func(*lockcore.Held) bool) iter.Seq[*lockcore.Held] {
	return func(yield func(*lockcore.Held) bool) {
		for h := range r.Holders {
			if h.Left > 0 && wanted(h) && !yield(h) {
				return
			}
		}
	}
}

func (r Returning) ended(other Lineage) Ended {
	received := r.Lineage.received(other)
	if len(received) == 0 {
		return Ended{}
	}

	var held []uint64
	for h := range r.Holders {
		if received.has(h.Token) {
			held = append(held, h.Token)
		}
	}
	return Ended{Lineage: r.Lineage, Tokens: received.without(held)}
}

// Ended has the tokens that a returning copy has received, and no longer holds. The JSON names are part of
// the peer protocol.
type Ended struct {
	Lineage Lineage `json:"Lineage,omitempty"`
	Tokens  Spans   `json:"Tokens,omitempty"`
}

// Includes reports whether the returning copy has seen the end of one of this node's holders. As in the other
// direction, it must have had the same lease. own describes this node.
func (e Ended) Includes(h *lockcore.Held, own Takeover) bool {
	if !e.Tokens.has(h.Token) || h.Left <= own.LeaseFloor {
		return false
	}
	return hasFirstLease(h) || own.sharedWith(e.Lineage).hadLease(h)
}

// leaseSlack covers the rounding of a holder's times on their way through logs and files.
const leaseSlack = 10 * time.Millisecond

// hasFirstLease reports whether a lease still ends where it did at the grant.
func hasFirstLease(h *lockcore.Held) bool { return (h.Lease - h.Left - h.Age).Abs() <= leaseSlack }

// Takeover describes the copy on which a running node became active. That copy had every lease of the node
// that has not changed since.
type Takeover struct {
	// Base is the place of that copy. It is zero once the node has merged a third copy, whose leases can be of
	// any age.
	Base Ancestor
	// Ago is the time since the node became active.
	Ago time.Duration
	// LeaseFloor is the most time that a node adds to a lease without a renewal. A lease with no more than
	// that left may have expired in the other copy, while its holder can still renew it here.
	LeaseFloor time.Duration
}

// sharedWith returns the zero value unless the other copy descends from the base too.
func (t Takeover) sharedWith(other Lineage) Takeover {
	end, descends := other.endOf(t.Base)
	if !descends || end.Index < t.Base.Index || t.Base.Single || t.Base.Partial {
		return Takeover{}
	}
	return t
}

// hadLease reports whether the base had the holder with its present lease.
func (t Takeover) hadLease(h *lockcore.Held) bool {
	unchangedFor := min(h.Lease-h.Left, h.Age)
	return t.Base.Generation != 0 && unchangedFor > t.Ago+leaseSlack && h.Left > t.LeaseFloor
}
