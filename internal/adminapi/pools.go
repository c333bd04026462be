package adminapi

import "time"

// Pools lists the pools that the active node has recently served, those with waiters first.
type Pools struct {
	Source
	Pools []Pool `json:"pools"`
	// More reports whether some were left out, because of the limit or to keep the response within 4 MiB.
	More bool `json:"more"`
	// After is the cursor of the next page, if the request had the parameter after. Such pages are in the
	// order of the names.
	After string `json:"after,omitempty"`
}

// Pool is a set of keys that clients take any of.
type Pool struct {
	// Name is the key under which the pool's callers wait, such as "gpu/{0..3}".
	Name string `json:"name"`
	// Places is the sum of the members' limits, or 0 if one has none. InUse counts the places that a
	// caller cannot have.
	Places  int `json:"places"`
	InUse   int `json:"in_use"`
	Waiters int `json:"waiters"`
	// LongestWait is the age of the oldest current waiter.
	LongestWait Seconds      `json:"longest_wait"`
	Members     []PoolMember `json:"members"`
	// Queue lists the first 20 waiters.
	Queue []Waiter `json:"queue"`
	// MayRemoveWaiters reports whether the requester may remove a waiter on the active node.
	MayRemoveWaiters bool `json:"may_remove_waiters"`
}

// PoolMember is one key of a [Pool].
type PoolMember struct {
	Key
	// Limit is how many holders the pool's latest caller allowed, or 0 for any number.
	Limit       int `json:"limit"`
	HolderCount int `json:"holder_count"`
	// Holders lists the 8 oldest holders, or only the oldest if the pool would not fit a response otherwise.
	Holders []Hold `json:"holders"`
	// Failures is nil unless a job has recently failed on this member.
	Failures *Failures `json:"failures,omitempty"`
}

// Failures says how many of the last 50 jobs on a [PoolMember] have failed. The active node keeps it in
// memory until a day after the last failure. It goes on granting the member, because the fault may be the job's.
type Failures struct {
	Failed int `json:"failed"`
	Runs   int `json:"runs"`
	// Last is the time of the latest failure. ExitCode is its code, if it has one.
	Last     time.Time `json:"last"`
	ExitCode int       `json:"exit_code,omitempty"`
}

// IdlePool is a pool whose free members would serve a waiter, if an earlier one did not need more.
type IdlePool struct {
	// Key is the pool's name.
	Key
	// Free counts the members that have room.
	Free    int     `json:"free"`
	Waiters int     `json:"waiters"`
	Lasted  Seconds `json:"lasted"`
	// First is the waiter that the others may not pass.
	First Waiter `json:"first"`
}
