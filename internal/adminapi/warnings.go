package adminapi

import "time"

// Deadlock is a circle of clients that wait for each other. It is a hint, because the server cannot
// know whether the thread that waits is the one that holds.
type Deadlock struct {
	// Lasted is how long all waits and holds of the circle have existed together.
	Lasted Seconds `json:"lasted"`
	// Waits lists the circle in order. Each holder is the next waiter, its parent process, or a client
	// with the same name and host. The last holder leads back to the first waiter.
	Waits []BlockedWait `json:"waits"`
}

// BlockedWait is one step of a [Deadlock]: Waiter waits for the key, which Holder holds.
type BlockedWait struct {
	Key
	Waiter Owner `json:"waiter"`
	Holder Owner `json:"holder"`
}

// ReachedLimit is a limit that has rejected requests or connections.
type ReachedLimit struct {
	// Limit is the name of an option, such as "max_keys", or "memory", "standby_memory", "open_files", "disk"
	// or "quota".
	Limit string `json:"limit"`
	// Refused counts the rejections since the process started. Last is the time of the latest.
	Refused uint64    `json:"refused"`
	Last    time.Time `json:"last"`
	// Advice says in one sentence what was rejected, and what to do.
	Advice string `json:"advice"`
}

// MonitoredKey is a key whose last grant the node remembers.
type MonitoredKey struct {
	Key
	// State is "no run yet", "outcome unknown", "ran", "on time", "overdue" or "failing". It is
	// "not known" if the job looks well, but the node may have missed a failure.
	// The outcome is unknown if the last run reported nothing or was force-released. So it is if a
	// lease from "caddylock acquire" or the HTTP API ran out. An unknown outcome raises no alert.
	// Severity says how bad that is.
	State    string   `json:"state"`
	Severity Severity `json:"severity"`
	// LastGrant is nil if the node knows of no grant since the time Since.
	LastGrant *time.Time `json:"last_grant"`
	Since     time.Time  `json:"since"`
	// Interval is the longest expected time between two grants, if one is configured. Overdue reports
	// whether more has passed since LastGrant, or else since Since.
	Interval Seconds `json:"interval,omitempty"`
	Overdue  bool    `json:"overdue"`
	// LastSuccess is the end of the last run that reported a success.
	LastSuccess time.Time `json:"last_success,omitzero"`
	// Result says how the last run ended: "ok", "failed" or "expired". It is empty if that is unknown.
	// A run with an unknown outcome does not replace "failed".
	Result string `json:"result,omitempty"`
	// Failing reports whether that run failed or expired. LastFailure and ExitCode then describe it.
	Failing     bool      `json:"failing"`
	LastFailure time.Time `json:"last_failure,omitzero"`
	ExitCode    int       `json:"exit_code,omitempty"`
	// Declared reports whether only a client names the key, and not the configuration.
	Declared bool `json:"declared,omitempty"`
}
