package adminapi

// Waiter is an acquire in the queue of a key or a pool.
type Waiter struct {
	// ID names the waiter within its queue, also after a failover. Earlier releases do not send it.
	ID string `json:"id,omitempty"`
	Owner
	Wait
	Waited Seconds `json:"waited"`
	// WaitLeft is nil if it waits without limit.
	WaitLeft *Seconds `json:"wait_left,omitempty"`
	// Lease is the requested lease.
	Lease Seconds `json:"lease"`
	// Away reports whether the waiter is disconnected, and so is skipped until it reconnects. It is
	// always false on a standby.
	Away bool `json:"away"`
	Sharing
}

// Wait explains the wait of a [Waiter] or a [Record]. Earlier releases send none of it.
type Wait struct {
	// Place counts from 1, in order of arrival.
	Place int    `json:"place,omitempty"`
	Wants *Wants `json:"wants,omitempty"`
	// BlockedBy is nil if nothing is in the waiter's way, or the node cannot tell.
	BlockedBy *Blocker `json:"blocked_by,omitempty"`
}

// IsForPool reports whether the wait is known to be for members of a pool.
func (w Wait) IsForPool() bool { return w.Wants != nil && w.Wants.Take > 0 }

// Wants is what a waiter asks for.
type Wants struct {
	// Key is the key, or the name of the pool.
	Key
	// Take is the number of members that it needs of a pool. It is 0 for a key.
	Take int `json:"take,omitempty"`
	// Text is a phrase such as "4 of gpu/{0..3}".
	Text string `json:"text"`
}

// Blocker is the client that is in a waiter's way.
type Blocker struct {
	// Reason is [BlockedByHolder] or [BlockedByWaiter].
	Reason string `json:"reason"`
	// Who holds Key, or waits for it. Both are nil if the requester may not see that key.
	Who *Owner `json:"who,omitempty"`
	*Key
	// For is how long Who has held Key or waited for it. Take is how many members it wants, if Key is a pool.
	For  Seconds `json:"for,omitempty"`
	Take int     `json:"take,omitempty"`
	// Text is a clause such as `3 free; gpu/3 is held by "repair@ops1" for 2h`.
	Text string `json:"text"`
}

// The values of [Blocker.Reason].
const (
	BlockedByHolder = "holder" // the holders leave no room
	BlockedByWaiter = "waiter" // there is room, but an earlier waiter goes first
)
