package replication

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/deadlock"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/events"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/selfcheck"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
)

// The types for configuring a node and passing connections to it.
type (
	Options   = config.Options
	Cluster   = config.Cluster
	Monitor   = config.Monitor
	Storage   = store.Storage
	Certified = session.Certified
	Chained   = session.Chained
	Verified  = session.Verified
	Gated     = session.Gated
)

// The types of the journal.
type (
	JournalDir    = journal.Dir
	JournalMode   = config.JournalMode
	JournalStatus = store.JournalStatus
	Doubt         = copies.Doubt
)

// The modes of the journal.
const (
	JournalOn    = config.JournalOn
	JournalFsync = config.JournalFsync
	JournalOff   = config.JournalOff
)

// JournalIn returns the directory at a path of the operating system.
func JournalIn(path string) JournalDir { return journal.OSDir(path) }

// DefaultOptions returns the default of every option.
func DefaultOptions() Options { return config.DefaultOptions() }

// The ranges of options.
const (
	LongestMaxLease   = config.LongestMaxLease
	LeastMaxOutbox    = config.LeastMaxOutbox
	ShortestHeartbeat = config.ShortestHeartbeat
)

// TokenNotice is how long before an access token expires the warnings begin.
const TokenNotice = session.ExpiryNotice

// The types that describe the cluster.
type (
	Status          = engine.Status
	Peer            = engine.Peer
	Certificate     = selfcheck.Certificate
	RoleTransitions = engine.RoleTransitions
	Durations       = engine.Durations
	QuorumStatus    = engine.QuorumStatus
	Recovery        = engine.Recovery
)

// The types that describe locks.
type (
	Lock           = shards.Lock
	HolderPage     = shards.HolderPage
	Pool           = shards.Pool
	PoolMember     = shards.PoolMember
	Failures       = shards.Failures
	IdlePool       = shards.IdlePool
	Waiter         = shards.Waiter
	Wait           = shards.Wait
	Wants          = shards.Wants
	Blocker        = shards.Blocker
	Listing        = shards.Listing
	KeyFilter      = shards.KeyFilter
	OwnerFilter    = shards.OwnerFilter
	Deadlock       = deadlock.Circle
	BlockedWait    = deadlock.Wait
	Directory      = shards.Directory
	DirectoryEntry = shards.DirectoryEntry
	Tally          = shards.Tally
	Histogram      = shards.Histogram
)

// The kinds of locks.
const (
	KindExclusive = shards.KindExclusive
	KindShared    = shards.KindShared
	KindSemaphore = shards.KindSemaphore
)

// KindOf returns the kind of a lock, and for a semaphore the most holders that it tolerates.
func KindOf(limit lockcore.Limit) (kind string, holders uint32) { return shards.KindOf(limit) }

// MaxListedHolders is the greatest size of a [HolderPage].
const MaxListedHolders = shards.MaxListedHolders

// Bounds are the upper bounds of a histogram's buckets. The last bucket has none.
var Bounds = shards.Bounds

// The types for watching a node.
type (
	Watch     = events.Watch
	Watcher   = events.Watcher
	Event     = events.Event
	EventKind = events.Kind
)

// The kinds of events.
const (
	EventGranted  = events.Granted
	EventReleased = events.Released
	EventExpired  = events.Expired
	EventForced   = events.Forced
	EventConflict = events.Conflict
	EventRole     = events.RoleChanged
)

// The types that describe clients, operators and their use of the node.
type (
	Requester    = shards.Operator
	Denial       = audit.Denial
	DenialReason = audit.DenialReason
	Guesser      = session.Guesser
	ConnSummary  = session.Summary
	MemoryUse    = quota.MemoryUse
	KeysBound    = quota.KeysBound
	Usage        = quota.Usage
	Allowance    = quota.Allowance
	Bound        = quota.Bound
	ReachedLimit = quota.ReachedLimit
)

// The reasons for a denial.
const (
	DeniedRight       = audit.DeniedRight
	DeniedToken       = audit.DeniedToken
	DeniedEndedToken  = audit.DeniedEndedToken
	DeniedLock        = audit.DeniedLock
	DeniedCertificate = audit.DeniedCertificate
	DeniedGuess       = audit.DeniedGuess
	DeniedQuota       = audit.DeniedQuota
)

// The limits on the number of keys, and on an identity.
const (
	BoundMaxKeys       = quota.BoundMaxKeys
	BoundMemory        = quota.BoundMemory
	BoundStandbyMemory = quota.BoundStandbyMemory
	BoundQuota         = quota.BoundQuota
	BoundShare         = quota.BoundShare
)
