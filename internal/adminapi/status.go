package adminapi

import "time"

// Status describes a node and its cluster.
//
// Crowd, NearLimits, TokenEnds and Guesser name clients, so they are filled in only for operators
// that may see all keys.
type Status struct {
	Source
	// Problems is the verdict on all other fields, the worst first. It is nil only in a response from an
	// earlier release.
	Problems   []Problem `json:"problems"`
	Generation uint64    `json:"generation,string"`
	// Version is the lock server's version. Started is the start time of its process.
	Version string    `json:"version"`
	Started time.Time `json:"started"`
	Uptime  Seconds   `json:"uptime"`
	// Peers lists all nodes, including this one, in priority order. It is empty for a node without
	// peers.
	Peers []Peer `json:"peers"`
	// Held counts the held keys and Waiting the waiters.
	Held    int `json:"held"`
	Waiting int `json:"waiting"`
	// Holders counts the holders of all keys. Each one counts against the limit on keys.
	Holders int `json:"holders"`
	// WaitingIsLeast reports whether Waiting is only a lower bound. An active node of an earlier
	// release does not send the number to its standbys.
	WaitingIsLeast bool `json:"waiting_is_least"`
	// Contended counts the keys with waiters. LongestWait is the age of the oldest waiter. Both leave out the
	// candidates of elections and spreads.
	Contended   int                `json:"contended"`
	LongestWait Seconds            `json:"longest_wait"`
	Connections int                `json:"connections"`
	Crowd       *ConnectionSummary `json:"crowd,omitempty"`
	// Memory estimates the bytes used by keys, waiters and connections.
	Memory int64  `json:"memory"`
	Totals Totals `json:"totals"`
	Limits Limits `json:"limits"`
	// NearLimits lists the identities that use at least 80% of a limit, at most the 20 fullest.
	NearLimits []Usage `json:"near_limits"`
	// LimitsReached lists the limits that rejected something in the past hour, the latest first.
	LimitsReached []ReachedLimit `json:"limits_reached"`
	// Deadlocks lists up to 20 possible deadlocks, the oldest first. Only the active node finds them.
	// One is listed only if the operator may see all its keys.
	Deadlocks []Deadlock `json:"deadlocks"`
	// IdlePools lists up to 20 pools that idle behind a waiter. Only the active node knows them.
	IdlePools []IdlePool `json:"idle_pools,omitempty"`
	// Monitored lists the configured and declared jobs that the operator may see.
	Monitored []MonitoredKey `json:"monitored"`
	// TokenEnds lists the access tokens that have expired or expire within two weeks.
	TokenEnds []TokenExpiry `json:"access_token_ends"`
	// Expiries lists the ends of all nodes' certificates and of the first 20 access tokens, the earliest
	// first. Tokens are listed only with TokenEnds.
	Expiries []Expiry  `json:"expiries"`
	Recent   Incidents `json:"recent"`
	// Guesser is the last client that was disconnected for guessing tokens in the past hour.
	Guesser *Guesser `json:"guesser,omitempty"`
	// Operator is the requester. It is nil for an administrator, which has all rights.
	Operator *Operator `json:"operator,omitempty"`
	// StorageError is set while Caddy's storage, usually its data directory, cannot be written. The
	// locks then depend on the journal if this node is the last to stop.
	StorageError string `json:"storage_error"`
	// AuditError is set while the audit trail cannot be written.
	AuditError string `json:"audit_error,omitempty"`
	// Blocked is nil while the node decides or redirects requests.
	Blocked *Blocked `json:"blocked,omitempty"`
	// Journal is the zero value in a response from an earlier release.
	Journal Journal `json:"journal"`
	// Doubt is nil unless locks may have been lost.
	Doubt *Doubt `json:"doubt,omitempty"`
	// Replication is the mode in force: "async", "sync" or "quorum". Switching says why that is not
	// the configured mode, or is empty.
	Replication string `json:"replication"`
	Switching   string `json:"switching"`
	// Quorum is nil unless Replication is "quorum".
	Quorum *Quorum `json:"quorum,omitempty"`
}

// Peer is a node of the cluster.
type Peer struct {
	Address string `json:"address"`
	// This reports whether the peer is the responding node itself.
	This bool `json:"this"`
	// Role is the role that the peer last announced. It is empty while the peer is unreachable.
	Role string `json:"role"`
	// Linked reports whether the responding node has a link to the peer.
	Linked bool `json:"linked"`
	// Synced reports whether the peer is in sync, and so can take over.
	Synced bool `json:"synced"`
	// Lag is the number of changes that the peer's copy lacks. LagTime is an upper bound on their
	// age. Both are nil if the responding node does not know them.
	Lag     *uint64  `json:"lag"`
	LagTime *Seconds `json:"lag_time"`
	// HeldOff is the remaining time for which an operator has suspended failback to the peer.
	HeldOff Seconds `json:"held_off"`
	// Error describes a problem with the peer, such as why there is no link.
	Error string `json:"error"`
	// Voter reports whether the peer counts for the majority of a quorum.
	Voter bool `json:"voter"`
	// Version is the peer's release, and Journal the mode of its journal. Each is empty while it is unknown.
	Version string `json:"version"`
	Journal string `json:"journal"`
	// Differences is the end of Error that says how the peer's secret or options differ.
	Differences string `json:"differences,omitempty"`
	// ShutsOutClients reports whether clients cannot reach the peer at its own address.
	ShutsOutClients bool `json:"shuts_out_clients,omitempty"`
	// Stalled reports whether its disk keeps it from taking part in grants.
	Stalled bool `json:"stalled,omitempty"`
	// OtherMode reports whether only one of the peer and the responding node runs quorum replication.
	OtherMode bool `json:"other_mode,omitempty"`
	// State sums up the other fields in a few words for people, and Severity says how bad that is.
	State    string   `json:"state"`
	Severity Severity `json:"severity"`
}

// Totals counts the responding node's decisions since its process started.
type Totals struct {
	Granted uint64 `json:"granted"`
	// Released counts all releases, including the Forced ones.
	Released uint64 `json:"released"`
	Forced   uint64 `json:"forced"`
	Expired  uint64 `json:"expired"`
	TimedOut uint64 `json:"timed_out"`
	Refused  uint64 `json:"refused"`
	// Waited is the total waiting time of all granted acquires. A candidate's wait does not count.
	Waited Seconds `json:"waited"`
}

// Limits holds the limits that follow from the configuration and the available memory.
type Limits struct {
	MaxLease         Seconds `json:"max_lease"`
	MaxKeys          int     `json:"max_keys"`
	MaxWaitersPerKey int     `json:"max_waiters_per_key"`
	MaxWaiters       int     `json:"max_waiters"`
	MaxConnections   int     `json:"max_connections"`
	MaxKeyBytes      int     `json:"max_key_bytes"`
	// Memory is the budget in bytes for keys, waiters and connections, or 0 for no limit.
	// MemoryFrom is its source: "GOMEMLIMIT", "cgroup", "ulimit -v", "ulimit -d" or "machine".
	Memory     int64  `json:"memory"`
	MemoryFrom string `json:"memory_from"`
	// Keys is the effective key limit. KeysLimitedBy is its source: "max_keys", "memory" or "memory
	// of a standby". A limit based on memory is an estimate.
	Keys          int    `json:"keys"`
	KeysLimitedBy string `json:"keys_limited_by"`
}

// Guesser is a client that was disconnected for guessing fencing tokens.
type Guesser struct {
	Owner
	Time time.Time `json:"time"`
}

// ConnectionSummary shows which clients use a node's connections.
type ConnectionSummary struct {
	// WithoutRight counts the connections that are not yet authorized for anything. Without access
	// rules, it counts the connections that have not sent a request.
	WithoutRight int `json:"without_right"`
	// BusiestNetwork is the IP address or IPv6 /64 with the most connections. FromNetwork is their
	// number.
	BusiestNetwork string `json:"busiest_network"`
	FromNetwork    int    `json:"from_network"`
	// BusiestIdentity is the identity with the most connections, or empty for anonymous clients.
	// OfIdentity is their number.
	BusiestIdentity string `json:"busiest_identity"`
	OfIdentity      int    `json:"of_identity"`
}

// TokenExpiry describes an access token that has expired or expires soon.
type TokenExpiry struct {
	// Identity is the client that the token authenticates.
	Identity string `json:"identity"`
	// Until is the expiry time. Ended reports whether it has passed, so that the token is rejected.
	Until time.Time `json:"until"`
	Ended bool      `json:"ended"`
}

// Usage is the combined usage of all clients with one identity.
type Usage struct {
	// Identity is the name in the access rules. It is empty for anonymous clients.
	Identity    string    `json:"identity"`
	Keys        Allowance `json:"keys"`
	Waiters     Allowance `json:"waiters"`
	Connections Allowance `json:"connections"`
	// MaxLease is the longest lease that the identity may request.
	MaxLease Seconds `json:"max_lease"`
}

// Allowance is an identity's usage and limit for one resource.
type Allowance struct {
	Used int `json:"used"`
	// Limit is the current limit. It depends on the usage of other identities and may be below
	// Used.
	Limit int `json:"limit"`
	// Bound is the source of Limit: "limit", "quota" or "share".
	Bound string `json:"bound"`
	// Refused counts the requests that this limit rejected.
	Refused uint64 `json:"refused"`
	// Near reports whether Used is close to Limit.
	Near bool `json:"near"`
}

// Operator describes the requesting operator and its rights.
type Operator struct {
	// Name is the operator's name in the access rules.
	Name string `json:"name"`
	// SeesAll reports whether the operator may see all keys. Only such operators are shown other
	// data that names clients.
	SeesAll bool           `json:"sees_all"`
	Allow   OperatorRights `json:"allow"`
	// Deny takes precedence over Allow.
	Deny OperatorRights `json:"deny"`
}

// OperatorRights lists the keys for each right. A trailing * marks a prefix. Allowing ForceRelease
// also allows Look, and denying Look also denies ForceRelease.
type OperatorRights struct {
	Look         []string `json:"look"`
	ForceRelease []string `json:"force_release"`
	Handoff      bool     `json:"handoff"`
}

// The values of [Limits.KeysLimitedBy] and [Allowance.Bound] that the command explains.
const (
	BoundMaxKeys       = "max_keys"
	BoundStandbyMemory = "memory of a standby"
	BoundShare         = "share"
)
