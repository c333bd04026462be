package adminapi

import "time"

// Stretch is the time between two moments.
type Stretch struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// Part is a stretch of a wait that had one reason.
type Part struct {
	Stretch
	// Reason is one of the constants below, except PartOutage.
	Reason string `json:"reason"`
	// Who is the earlier waiter, which asked for Wants. Both are absent for many waiters in quick succession,
	// and if the requester may not see that key.
	Who   *Owner `json:"who,omitempty"`
	Wants *Wants `json:"wants,omitempty"`
}

// The reasons for a [Part] or a [Cause].
const (
	PartHeld      = "holder"    // the holders left no room
	PartBehind    = "waiter"    // an earlier waiter went first
	PartOutage    = "outage"    // no node granted locks
	PartElsewhere = "elsewhere" // the recording process was not yet active
	PartUnknown   = "unknown"
)

// Cause is one reason for a wait, with the time that it accounts for.
type Cause struct {
	// Reason is "holder", "waiter", "outage" or "unknown".
	Reason string `json:"reason"`
	// For is the length of Times, which lie within the wait.
	For   Seconds   `json:"for"`
	Times []Stretch `json:"times"`
	// Text, Who and Detail form a phrase, such as: held by, "backup@web1", until its lease expired.
	// Who is absent unless the history can name a client.
	Text   string `json:"text"`
	Who    *Owner `json:"who,omitempty"`
	Detail string `json:"detail,omitempty"`
	// Holds are the holds of Who, or of other runs with the same name on the same host.
	Holds []PastHold `json:"holds,omitempty"`
}
