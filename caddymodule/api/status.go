package api

import (
	"cmp"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"github.com/caddylock/caddylock/replication"
)

// Status describes a node and its cluster.
//
// Crowd, NearLimits, TokenEnds and Guesser name clients, so they are filled in only for operators
// that may see all keys.
type Status struct {
	Source
	Generation uint64 `json:"generation,string"`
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
	// Contended counts the keys with waiters. LongestWait is the age of the oldest waiter.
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
	// TokenEnds lists the access tokens that have expired or expire within two weeks.
	TokenEnds []TokenExpiry `json:"access_token_ends"`
	// Guesser is the last client that was disconnected for guessing tokens in the past hour.
	Guesser *Guesser `json:"guesser,omitempty"`
	// Operator is the requester. It is nil for an administrator, which has all rights.
	Operator *Operator `json:"operator,omitempty"`
	// StorageError is set while Caddy's storage, usually its data directory, cannot be written. The
	// locks then depend on the journal if this node is the last to stop.
	StorageError string `json:"storage_error"`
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
	// BlocksShared reports whether the peer runs a release without shared locks, so that the
	// cluster refuses them.
	BlocksShared bool `json:"blocks_shared"`
	// CopyWithheld reports whether such a peer gets no copy until the shared locks have ended.
	CopyWithheld bool `json:"copy_withheld"`
	// Voter reports whether the peer counts for the majority of a quorum.
	Voter bool `json:"voter"`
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
	// Waited is the total waiting time of all granted acquires.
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
	// MemoryFrom is its source: "GOMEMLIMIT", "cgroup" or "machine".
	Memory     int64  `json:"memory"`
	MemoryFrom string `json:"memory_from"`
	// Keys is the effective key limit. KeysLimitedBy is its source: "max_keys", "memory" or "memory
	// of a standby". A limit based on memory is an estimate.
	Keys          int    `json:"keys"`
	KeysLimitedBy string `json:"keys_limited_by"`
}

// started approximates the start time of the process.
var started = time.Now()

func serveStatus(v *view, w http.ResponseWriter, r *http.Request) error {
	if _, err := parseParameters(r); err != nil {
		return err
	}
	n := v.node
	status, stats, limits := n.Status(), n.Stats(), n.Options()
	waiting, lowerBound := stats.Waiting, status.IsCopy
	if status.Waiting != nil {
		waiting, lowerBound = max(waiting, *status.Waiting), false
	}
	return writeJSON(w, Status{
		Source:     sourceOf(&status),
		Generation: status.Generation,
		Version:    version(), Started: started.UTC().Truncate(time.Millisecond), Uptime: Seconds(time.Since(started)),
		Peers: peersOf(status.Peers),
		Held:  stats.Held, Waiting: waiting, WaitingIsLeast: lowerBound, Contended: stats.Contended, LongestWait: Seconds(stats.LongestWait),
		Holders: stats.Holders, Connections: stats.Connections, Crowd: v.connectionSummary(), Memory: stats.Memory.Taken,
		Totals: totalsOf(&stats),
		Limits: Limits{
			MaxLease: Seconds(limits.MaxLease), MaxKeys: limits.MaxKeys, MaxWaitersPerKey: limits.MaxWaitersPerKey,
			MaxWaiters: limits.MaxWaiters, MaxConnections: limits.MaxConnections, MaxKeyBytes: limits.MaxKeyBytes,
			Memory: stats.Memory.Limit, MemoryFrom: limits.MemoryFrom,
			Keys: stats.Memory.Keys, KeysLimitedBy: string(stats.Memory.KeysBound),
		},
		NearLimits: v.nearLimits(), TokenEnds: v.tokenExpiries(time.Now()), Operator: v.describeOperator(),
		Guesser:      v.guesser(&stats),
		StorageError: status.StorageError, Journal: journalOf(status.Journal), Doubt: DoubtOf(status.Doubt),
		Replication: status.Replication, Switching: status.Switching, Quorum: quorumOf(status.Quorum),
	})
}

// Guesser is a client that was disconnected for guessing fencing tokens.
type Guesser struct {
	Owner
	Time time.Time `json:"time"`
}

// guesserShownFor is how long a guesser stays in the status.
const guesserShownFor = time.Hour

func (v *view) guesser(s *replication.Stats) *Guesser {
	last := s.LastGuesser
	if last == nil || time.Since(last.Time) > guesserShownFor || !v.seesAll() {
		return nil
	}
	return &Guesser{Owner: ownerOf(last.Owner), Time: last.Time.UTC().Truncate(time.Millisecond)}
}

func totalsOf(s *replication.Stats) Totals {
	t := Totals{
		Granted: s.Granted, Released: s.Released, Forced: s.Forced, Expired: s.Expired, TimedOut: s.TimedOut,
		Waited: Seconds(s.Waits.Sum * float64(time.Second)),
	}
	for _, count := range s.Refused {
		t.Refused += count
	}
	return t
}

func peersOf(list []replication.Peer) []Peer {
	peers := make([]Peer, len(list))
	for i, p := range list {
		peers[i] = Peer{
			Address: p.Address, This: p.This, Role: string(p.Role), Linked: p.Linked, Synced: p.Synced,
			HeldOff: Seconds(p.HeldOff), Error: p.Trouble, BlocksShared: p.Old, CopyWithheld: p.CopyWithheld, Voter: p.Voter,
		}
		if p.Measured {
			peers[i].Lag, peers[i].LagTime = new(p.Missing), new(Seconds(p.Behind))
		}
	}
	return peers
}

const module = "github.com/caddylock/caddylock"

// version returns this module's version from the build information.
var version = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	if info.Main.Path == module {
		return info.Main.Version
	}
	for _, dep := range info.Deps {
		switch {
		case dep.Path != module:
		case dep.Replace != nil: // xcaddy replaces the module with a directory.
			return cmp.Or(dep.Replace.Version, "(devel)")
		default:
			return dep.Version
		}
	}
	return ""
})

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

// connectionSummary returns nil unless the operator may see all keys.
func (v *view) connectionSummary() *ConnectionSummary {
	node, ok := v.node.(extendedNode)
	if !ok || !v.seesAll() {
		return nil
	}
	c := node.ConnSummary()
	return &ConnectionSummary{c.Evictable, c.Network, c.FromNetwork, c.Identity, c.OfIdentity}
}

// TokenExpiry describes an access token that has expired or expires soon.
type TokenExpiry struct {
	// Identity is the client that the token authenticates.
	Identity string `json:"identity"`
	// Until is the expiry time. Ended reports whether it has passed, so that the token is rejected.
	Until time.Time `json:"until"`
	Ended bool      `json:"ended"`
}

// tokenExpiries returns the tokens that have expired or expire within two weeks, earliest first.
// The list is empty unless the operator may see all keys.
func (v *view) tokenExpiries(now time.Time) []TokenExpiry {
	list := []TokenExpiry{}
	if !v.seesAll() {
		return list
	}
	for _, expiry := range v.node.Options().Access.TokenExpiries(time.Time{}, now.Add(replication.TokenNotice)) {
		list = append(list, TokenExpiry{expiry.Identity, expiry.End.UTC(), !now.Before(expiry.End)})
	}
	return list
}
