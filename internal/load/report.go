package load

import "time"

// Report holds the measurements of [Follower.Run]. Elapsed and the rate include the interruptions.
// Latency covers only the requests that got a reply.
type Report struct {
	Result
	Interruptions []Interruption
	// Unreleased is the reason why locks of the load may stay held until their leases expire. It is
	// nil if all were released.
	Unreleased error
}

// Interruption is a change of the active node, a restart, or a silence of more than a second.
type Interruption struct {
	// Began is when the load got its last reply. Offset is the same instant, counted from the start
	// of the workload.
	Began  time.Time
	Offset time.Duration
	// From and To are the addresses of the active node before and after. To is empty if the run
	// ended before the service returned.
	From, To string
	Cause    Cause
	// Wait is the time from Began until the Go client completed a pair, or until the run ended.
	Wait time.Duration
	// FailedCalls counts the Go client's consecutive calls that found no server in time.
	FailedCalls int
	// HeldLock is the fate of a lock that the Go client held when the interruption began.
	HeldLock Fate
}

// Cause says how an interruption looked to the load.
type Cause string

// The causes of an interruption.
const (
	// Redirected means that a node named another node as active, as in a handoff.
	Redirected Cause = "redirected"
	// Disconnected means that the node closed its connections or said that it is stopping.
	Disconnected Cause = "disconnected"
	// Silent means that the node stopped replying on open connections.
	Silent Cause = "silent"
)

// Fate says what an interruption did to a held lock.
type Fate string

// The fates of a held lock.
const (
	// Kept means that the active node denied the key to a second caller and renewed the lock.
	Kept Fate = "kept"
	// Lost means that the lock ended, and its holder knew before a second caller got the key.
	Lost Fate = "lost"
	// GrantedTwice means that a second caller got the key while the holder still relied on it.
	GrantedTwice Fate = "granted-twice"
	// Unknown means that no node was available to ask.
	Unknown Fate = "unknown"
)
