package adminapi

import "time"

// Missed is the last event of a stream whose reader did not keep up.
const Missed = "missed"

// Event is one entry of the event stream. Either LockEvent or RoleEvent is set, except that
// [Missed] has neither.
type Event struct {
	// Event is a kind: "granted", "released", "expired", "forced", "conflict" or "role", or
	// [Missed].
	Event string    `json:"event"`
	Time  time.Time `json:"time"`
	*LockEvent
	*RoleEvent
}

// LockEvent describes a grant, the end of a lock, or a conflict.
type LockEvent struct {
	Key
	Token  uint64 `json:"token,string"`
	Holder Owner  `json:"holder"`
	// By is the client of another identity that released the lock ("released") or shortened its lease
	// ("expired").
	By *Owner `json:"by,omitempty"`
	// ForcedBy names the operator of "forced", or else its login or its address.
	ForcedBy string `json:"forced_by,omitempty"`
	// Waiters is the length of the queue when the lease ended. It is set only for "expired".
	Waiters int `json:"waiters"`
	// For is the waiting time for "granted", and the holding time otherwise.
	For Seconds `json:"for"`
	// Lost is set for "conflict", when two active nodes both granted the key. It is the lock that
	// was discarded. Token and Holder describe the lock that was kept.
	Lost *LostLock `json:"lost,omitempty"`
	// Sharing is not set for "conflict".
	Sharing
}

// LostLock is the lock that was discarded in a conflict.
type LostLock struct {
	Token  uint64 `json:"token,string"`
	Holder Owner  `json:"holder"`
}

// RoleEvent describes a change of this node's role or of the active node.
type RoleEvent struct {
	Role       string `json:"role"`
	Active     string `json:"active"`
	Generation uint64 `json:"generation,string"`
}
