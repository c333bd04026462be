package adminapi

import "time"

// Journal describes the local record of a node's decisions.
type Journal struct {
	// Mode is "on", "fsync" or "off".
	Mode string `json:"mode"`
	// Bytes is the size of its files. A standby has none, except with quorum replication.
	Bytes int64 `json:"bytes"`
	// Error is set while the journal cannot be written.
	Error string `json:"error"`
	// Stalled reports whether the node takes no part in grants because of that.
	Stalled bool `json:"stalled,omitempty"`
	// Replaced reports whether the cause of Error is other data, which has taken the place of the node's own.
	Replaced bool `json:"replaced,omitempty"`
	// Slow reports whether replies about leases of over a minute wait for a flush that is overdue.
	Slow bool `json:"slow,omitempty"`
}

// Doubt says that the node may lack locks that clients still hold.
type Doubt struct {
	// Since is when the loss was noticed.
	Since time.Time `json:"since"`
	Cause string    `json:"cause"`
	// Wait is how much longer the node grants nothing. It is 0 if the node grants anyway.
	Wait Seconds `json:"wait"`
	// Until is when the doubt ends by itself. Only a status has it.
	Until time.Time `json:"until,omitzero"`
}

// Quorum describes a cluster with quorum replication, as the responding node sees it.
type Quorum struct {
	// Term is the Raft term, which grows with each election.
	Term uint64 `json:"term,string"`
	// Voters is the number of nodes that count for a majority. Reachable is how many of them the
	// node reaches, including itself, and Needed is the size of a majority.
	Voters    int `json:"voters"`
	Reachable int `json:"reachable"`
	Needed    int `json:"needed"`
	// Majority reports whether the node knows an active node, or reaches enough voters to elect one.
	Majority bool `json:"majority"`
	// Error says why there is no majority, or why the voters differ from the peers list.
	Error string `json:"error"`
}

// Recovery is the response to POST /lock/recover.
type Recovery struct {
	// DryRun reports whether nothing was changed.
	DryRun bool `json:"dry_run"`
	// Doubt is the doubt that the recovery ends. If it is set, no voter is given up. It also
	// reports the end of a starting node's wait for its peers.
	Doubt *Doubt `json:"doubt,omitempty"`
	// Gone lists the voters that are given up.
	Gone []string `json:"gone"`
	// Held and Waiting count the holders and waiters that the node keeps.
	Held    int `json:"held"`
	Waiting int `json:"waiting"`
	// Pending counts the decisions in the node's log that those numbers lack. Only a dry run has any.
	Pending int `json:"pending,omitempty"`
	// LastContact is when the node last heard from an active node, or was one. It lacks all later
	// decisions. The time is zero if that was before the node's start.
	LastContact time.Time `json:"last_contact,omitzero"`
}
