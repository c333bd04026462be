package adminapi

import "time"

// Source identifies the node that responded. A standby that cannot ask the active node responds from
// its copy, which may lag.
type Source struct {
	// Node is the node's address. It is empty for a node without peers.
	Node string `json:"node"`
	// Role is "active", "standby", or a transitional role.
	Role string `json:"role"`
	// Active is the address of the active node. It is empty if no active node is known or the node
	// has no peers.
	Active string `json:"active"`
	// AnsweredBy is the active node, if a standby has passed on its response. Of a status, it passes on
	// only the monitored keys.
	AnsweredBy string `json:"answered_by,omitempty"`
	// WaitersIncomplete reports whether waiters may be missing. A standby knows only the resendable
	// acquires, which come from named clients.
	WaitersIncomplete bool `json:"waiters_incomplete"`
}

// Responder returns the node of a response that embeds s.
func (s *Source) Responder() string { return s.Node }

// Owner identifies a holder or a waiter.
type Owner struct {
	// Client is the ID that the client chose, if any.
	Client string `json:"client,omitempty"`
	// Identity is the name that the client authenticated as, if any.
	Identity string `json:"identity,omitempty"`
	// Address is the client's remote address, or a Unix socket such as "unix//run/caddy/lock.sock".
	Address string `json:"address"`
	// ClientName is the name in the client's ID, if any, as "name@host" or "name". Unlike Identity,
	// it is not verified.
	ClientName string `json:"client_name,omitempty"`
	// Note is the text that the client gave this acquire, to say why it wants the key.
	Note string `json:"note,omitempty"`
}

// Lock is a key that is held or waited for.
type Lock struct {
	Key
	// Hold describes the holder with the greatest token. It is nil if the key has no holder, which
	// happens when all its waiters are disconnected, or the key is the name of a [Pool].
	*Hold
	Waiters int `json:"waiters"`
	// LongestWait is the age of the oldest current waiter.
	LongestWait Seconds `json:"longest_wait"`
	// First is the first waiter that is no candidate, and FirstWaiter its client. They are set only in [Contended].
	First       *Waiter `json:"first,omitempty"`
	FirstWaiter *Owner  `json:"first_waiter,omitempty"`
	// Holders is the number of holders. Earlier releases do not send it.
	Holders int `json:"holders,omitempty"`
	// HoldList is set in a [Page] or a [Detail] if the key has several holders. A Page lists ten.
	*HoldList
}

// Hold describes one current grant of a key.
type Hold struct {
	Token  uint64 `json:"token,string"`
	Holder Owner  `json:"holder"`
	// Lease is the full length of the lease.
	Lease     Seconds `json:"lease"`
	LeaseLeft Seconds `json:"lease_left"`
	HeldFor   Seconds `json:"held_for"`
	// GrantedAt is the time of the response minus HeldFor.
	GrantedAt time.Time `json:"granted_at"`
	// Finished reports whether the holder is done, and the lock only waits out its at-least time.
	Finished bool `json:"finished,omitempty"`
	// Disconnected is set if the holder's client has no connection to the active node. That is normal for a
	// reservation, and the lock stays valid. A standby's own copy never has it, and nor does a client without an ID.
	Disconnected *Absence `json:"disconnected,omitempty"`
	Sharing
}

// Absence says for how long a client has had no connection.
type Absence struct {
	For Seconds `json:"for"`
	// IsLeast reports whether For is only a lower bound. The node remembers one minute, and nothing from before it
	// became active.
	IsLeast bool `json:"is_least,omitempty"`
}

// Detail is a key with its queue.
type Detail struct {
	Source
	Lock
	// Queue lists the first 1000 waiters in order of arrival, or as many as fit 4 MiB.
	Queue []Waiter `json:"queue"`
	// MayForceRelease reports whether the requester may force-release the lock on the active node.
	MayForceRelease bool `json:"may_force_release"`
	// MayRemoveWaiters reports the same for the removal of a waiter.
	MayRemoveWaiters bool `json:"may_remove_waiters"`
}

// Page is one page of the keys that are held or waited for. The node chooses the order.
type Page struct {
	Source
	Keys []Lock `json:"keys"`
	// Warning says why the prefix looks like a mistake, if it selects nothing.
	Warning string `json:"warning,omitempty"`
	// More reports whether there is a next page. Pass After as the parameter "after" to get it.
	More  bool   `json:"more"`
	After string `json:"after,omitempty"`
}

// Contended lists the most contended keys. What it says of their waiters leaves out the candidates of elections
// and spreads.
type Contended struct {
	Source
	// Longest has the keys with the longest waits, and Crowded the keys with the most waiters.
	Longest []Lock `json:"longest"`
	Crowded []Lock `json:"crowded"`
}

// Sharing says how many holders an acquire tolerates.
type Sharing struct {
	// Kind is empty in a response from an earlier release, whose locks are all exclusive.
	Kind string `json:"kind,omitempty"`
	// MaxHolders is the limit of a semaphore.
	MaxHolders uint32 `json:"max_holders,omitempty"`
}

// HoldList is a page of one key's holders, from the smallest token up.
type HoldList struct {
	Holds []Hold `json:"holds"`
	// MoreHolds reports whether there is a next page. To get it, ask for the key with the last
	// token as the parameter "after".
	MoreHolds bool `json:"more_holds"`
}

// Released is the result of force-releasing several holders of a key.
type Released struct {
	Key
	// Count is the number of locks that were released.
	Count int `json:"released"`
}

// The values of [Sharing.Kind].
const (
	KindExclusive = "exclusive"
	KindShared    = "shared"
	KindSemaphore = "semaphore"
)
