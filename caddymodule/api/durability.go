package api

import (
	"time"

	"github.com/caddylock/caddylock/replication"
)

// DoubtOf converts a node's doubt, which may be nil.
func DoubtOf(d *replication.Doubt) *Doubt {
	if d == nil {
		return nil
	}
	return &Doubt{Since: d.Since.UTC().Truncate(time.Millisecond), Cause: d.Cause, Wait: Seconds(d.Wait)}
}

func journalOf(j replication.JournalStatus) Journal {
	return Journal{Mode: j.Mode, Bytes: j.Bytes, Error: j.Error, Stalled: j.Stalled}
}

func quorumOf(q *replication.QuorumStatus) *Quorum {
	if q == nil {
		return nil
	}
	return &Quorum{Term: q.Term, Voters: q.Voters, Reachable: q.Reachable, Needed: q.Needed, Majority: q.Majority, Error: q.Trouble}
}
