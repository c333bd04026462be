package api

import "github.com/caddylock/caddylock/internal/adminapi"

// The types of the responses. Package [adminapi] documents them.
type (
	AccessDecision    = adminapi.AccessDecision
	Allowance         = adminapi.Allowance
	BlockedWait       = adminapi.BlockedWait
	Blocker           = adminapi.Blocker
	ConnectionSummary = adminapi.ConnectionSummary
	Contended         = adminapi.Contended
	Deadlock          = adminapi.Deadlock
	Denial            = adminapi.Denial
	Denials           = adminapi.Denials
	Detail            = adminapi.Detail
	Doubt             = adminapi.Doubt
	Event             = adminapi.Event
	Expiry            = adminapi.Expiry
	Guesser           = adminapi.Guesser
	Hold              = adminapi.Hold
	HoldList          = adminapi.HoldList
	IdlePool          = adminapi.IdlePool
	Incidents         = adminapi.Incidents
	Journal           = adminapi.Journal
	Key               = adminapi.Key
	Limits            = adminapi.Limits
	Lock              = adminapi.Lock
	LockEvent         = adminapi.LockEvent
	LostLock          = adminapi.LostLock
	MonitoredKey      = adminapi.MonitoredKey
	Operator          = adminapi.Operator
	OperatorRights    = adminapi.OperatorRights
	Owner             = adminapi.Owner
	Page              = adminapi.Page
	Peer              = adminapi.Peer
	Problem           = adminapi.Problem
	Quorum            = adminapi.Quorum
	Quota             = adminapi.Quota
	ReachedLimit      = adminapi.ReachedLimit
	Recovery          = adminapi.Recovery
	Released          = adminapi.Released
	RoleEvent         = adminapi.RoleEvent
	Seconds           = adminapi.Seconds
	Severity          = adminapi.Severity
	Sharing           = adminapi.Sharing
	Source            = adminapi.Source
	Status            = adminapi.Status
	TokenExpiry       = adminapi.TokenExpiry
	Totals            = adminapi.Totals
	Usage             = adminapi.Usage
	Wait              = adminapi.Wait
	Waiter            = adminapi.Waiter
	Wants             = adminapi.Wants
)

// Special values in the responses.
const (
	Anonymous     = adminapi.Anonymous
	Missed        = adminapi.Missed
	KindExclusive = adminapi.KindExclusive
	KindShared    = adminapi.KindShared
	KindSemaphore = adminapi.KindSemaphore
)

// KeyOf returns the JSON form of key.
func KeyOf(key string) Key { return adminapi.KeyOf(key) }
