package adminapi

import "time"

// Coverage says which times a response knows about. The responding node asks the others. In a [History], it
// also uses its copies of the records of those that do not answer.
type Coverage struct {
	// Now is the time of the response on the node's clock.
	Now     time.Time `json:"now"`
	Started time.Time `json:"started"`
	// KnownSince is when the first of the nodes that answered became active. It is absent if none has.
	KnownSince time.Time `json:"known_since,omitzero"`
	// Periods says which node the responding node saw active when, oldest first.
	Periods []Period `json:"periods"`
	// Idle has the times in which the responding node ran, but neither decided nor knew a node that did.
	Idle []Period `json:"idle,omitempty"`
	// Unknown lists the times of which the response knows nothing, oldest first.
	Unknown []Gap `json:"unknown"`
	// Unanswered lists the peers whose part is missing, without times. During a partition, such a node may
	// also have been active at a time that is not unknown.
	Unanswered []Gap `json:"unanswered,omitempty"`
	// Copies has the coverage of the copied records. Only a node's answer to a peer has it.
	Copies []Copied `json:"copies,omitempty"`
}

// Copied is the coverage of one process of a node, as far as its records were copied. Now is when that was.
type Copied struct {
	Node string `json:"node"`
	Coverage
}

// Covered returns the coverage of a response that embeds c.
func (c *Coverage) Covered() *Coverage { return c }

// Gap is a part of the history that a response lacks.
type Gap struct {
	// From is absent if the gap has no start, and Until if it goes on.
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// Node is the node that was active, if that is known.
	Node string `json:"node,omitempty"`
	// Reason is one of the constants below, and Text says the same as a clause.
	Reason string `json:"reason"`
	Text   string `json:"text"`
	// InOutage reports whether [History.Outages] covers the gap.
	InOutage bool `json:"in_outage,omitempty"`
}

// The reasons for a [Gap].
const (
	GapBefore      = "before"      // the history begins later
	GapDown        = "down"        // no node is known to have been active
	GapLost        = "lost"        // the node crashed, could not save, or lost its file
	GapUnreachable = "unreachable" // the node does not answer
	GapTooOld      = "too-old"     // its release does not answer its peers
	GapNotAsked    = "not-asked"   // it is no longer a peer, or the request was local
	GapCopying     = "copying"     // it is still copying the others' records; only in [History.Uncopied]
)

// Period is a time in which one node was active.
type Period struct {
	From time.Time `json:"from"`
	// Until is absent if the period goes on.
	Until time.Time `json:"until,omitzero"`
	// This reports whether it was the responding node. If not, Node is the one.
	This bool   `json:"this"`
	Node string `json:"node,omitempty"`
	// Cut reports whether the period still went on when the responding node crashed or stopped saving.
	Cut bool `json:"cut,omitempty"`
}

// History is what a cluster remembers about one key, or about all.
type History struct {
	Source
	Coverage
	// LongWait is the shortest wait that is recorded, unless it has a note and times out.
	LongWait Seconds `json:"long_wait"`
	// Records are sorted by their end, newest first.
	Records []Record `json:"records"`
	// Outages are the times in which nodes ran and none could grant locks, oldest first. Each overlaps the
	// requested time. One that goes on ends at Now.
	Outages []Stretch `json:"outages,omitempty"`
	// Uncopied lists the nodes that answer, but do not have a copy of the others' records. It is empty if only one
	// node answers.
	Uncopied []Gap `json:"uncopied"`
	// Warning says why the key or the prefix looks like a mistake, if it selects nothing.
	Warning string `json:"warning,omitempty"`
	// More reports whether older records were left out, because of the limit or their size. Pass Before
	// as the parameter "before" to get them.
	More   bool   `json:"more"`
	Before uint64 `json:"before,string,omitempty"`
	// ThinnedUntil is the end of the newest record that was dropped for lack of memory. It is absent
	// if that is before the requested time. In a search for a note, it also covers the acquires that
	// were only counted as [Record.Similar].
	ThinnedUntil time.Time `json:"thinned_until,omitzero"`
	// Bytes is the memory that the responding node's records take, and MaxBytes its limit.
	Bytes    int `json:"bytes"`
	MaxBytes int `json:"max_bytes"`
}

// Record is a wait or a hold that has ended.
type Record struct {
	// ID orders the records. It is about the time at which the record was made, in Unix nanoseconds. Node is
	// the node that made it, and is empty without peers.
	ID   uint64 `json:"id,string,omitempty"`
	Node string `json:"node,omitempty"`
	// Event is "wait" or "skipped" for an acquire, and "run", "expired" or "forced" for a hold. An
	// acquire is skipped if it does not wait, and finds a holder that has had the key for long.
	// With a note, any holder will do.
	// "deadlock" is one wait of a possible deadlock, at the time when that was found.
	// "released" is a hold that is recorded only because it had a note, or because a person released it.
	// "doubt" says that locks may have been lost. It has a Cause, and no key or client.
	Event string `json:"event"`
	// Cause is "outage" for a cancelled wait that lost its place because no node took its client back in time.
	Cause string `json:"cause,omitempty"`
	// Unconfirmed reports whether Node lost its majority before it saw this decision committed.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Outcome is "granted", "timed-out" or "cancelled" for a wait. It is "already-ran" for a skip
	// that found the key kept after a finished run.
	Outcome string `json:"outcome,omitempty"`
	// Result is "ok" or "failed" for a run whose client has reported it. A failed command has an ExitCode.
	// The event "released" has only the result "failed".
	Result   string `json:"result,omitempty"`
	ExitCode int    `json:"exit_code,omitempty"`
	Key
	// Who is the waiter or the holder. Machine is the host in its name, or else in its address.
	Who     Owner  `json:"who"`
	Machine string `json:"machine"`
	Token   uint64 `json:"token,string,omitempty"`
	Sharing
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	For   Seconds   `json:"for"`
	// Wait describes an acquire in the words of a queue. Its blocker is the client that delayed it longest.
	Wait
	// Causes account for the whole time of a wait, the greatest first. The holders of a semaphore or a pool
	// share their time. The records of releases up to 0.5 have no causes.
	Causes []Cause `json:"causes,omitempty"`
	// Parts divide the wait as Node alone saw it, in order. Causes add what the other nodes know.
	Parts []Part `json:"parts,omitempty"`
	// PoolHolders is like Holders for all members of the pool that the acquire waited for.
	PoolHolders []PastHold `json:"pool_holders,omitempty"`
	// Holders lists up to eight holds that delayed an acquire most, oldest first. At least
	// HolderCount holds overlapped it.
	Holders     []PastHold `json:"holders,omitempty"`
	HolderCount int        `json:"holder_count,omitempty"`
	// Behind is the earlier waiter that kept an acquire from a key whose holders left room for it.
	Behind *Owner `json:"behind,omitempty"`
	// Similar counts the later acquires of this key, with this outcome, that have no record of their
	// own because they came too fast.
	Similar int `json:"similar,omitempty"`
	// Repeats counts the older records that were folded into this one. RepeatsSince is the end of the
	// oldest. OtherKeys, OtherClients and OtherNotes are the numbers of further keys, clients and notes among them.
	// Clients with the same identity, name and machine count as one.
	Repeats      int       `json:"repeats,omitempty"`
	RepeatsSince time.Time `json:"repeats_since,omitzero"`
	OtherKeys    int       `json:"other_keys,omitempty"`
	OtherClients int       `json:"other_clients,omitempty"`
	OtherNotes   int       `json:"other_notes,omitempty"`
	// Waiters is the length of the queue when a lease expired.
	Waiters int `json:"waiters,omitempty"`
	// KeptFor is how long a run's key stays held after its end, to fill its at-least time.
	KeptFor Seconds `json:"kept_for,omitempty"`
	// By names the operator who forced a release, or who cancelled a wait by removing the waiter.
	By string `json:"by,omitempty"`
	// ShortenedBy is the client of another identity that made a lease expire early.
	ShortenedBy *Owner `json:"shortened_by,omitempty"`
	// ReleasedBy is the client of a person who typed the release, or another caller that ended a hold with a note.
	ReleasedBy *Owner `json:"released_by,omitempty"`
}

// WasDropped reports whether an outage has ended a wait. Its client may have queued again.
func (r *Record) WasDropped() bool { return r.Outcome == "cancelled" && r.Cause == PartOutage }

// PastHold is a hold that delayed an acquire.
type PastHold struct {
	// Member is the key that was held, if the acquire waited for a pool.
	Member  *Key   `json:"member,omitempty"`
	Holder  Owner  `json:"holder"`
	Machine string `json:"machine"`
	Token   uint64 `json:"token,string"`
	Sharing
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	// End is "released", "expired" or "forced". It is "held" if the hold outlasted the acquire, and
	// Until is then the acquire's end. "kept" is "held" for a run that had finished.
	End string `json:"end"`
}

// MostContended ranks the keys by their total wait, longest first.
type MostContended struct {
	Source
	Coverage
	Hour []Contention `json:"hour"`
	Day  []Contention `json:"day"`
}

// Contention sums up the ended waits for one key. Among very many keys the numbers can be too low.
type Contention struct {
	Key
	TotalWait   Seconds `json:"total_wait"`
	LongestWait Seconds `json:"longest_wait"`
	Waits       int     `json:"waits"`
	TimedOut    int     `json:"timed_out"`
}

// Series is the cluster's load in the last 24 hours.
type Series struct {
	Source
	Coverage
	// Step is the time that a point covers.
	Step Seconds `json:"step"`
	// Points are sorted by time, oldest first.
	Points []Point `json:"points"`
}

// Point is the load during the step that ends at Time.
type Point struct {
	Time time.Time `json:"time"`
	// Active reports whether a node that answered was active during the step. If not, the load is unknown.
	Active          bool    `json:"active"`
	GrantsPerSecond float64 `json:"grants_per_second"`
	// MeanWait is the mean wait of the grants, in seconds. It is nil if there were none.
	MeanWait *float64 `json:"mean_wait"`
	// Waiting and LongestWait are the peaks.
	Waiting     int     `json:"waiting"`
	LongestWait Seconds `json:"longest_wait"`
}
