package api

import (
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
)

// DoubtOf converts a node's doubt, which may be nil.
func DoubtOf(d *replication.Doubt) *adminapi.Doubt {
	if d == nil {
		return nil
	}
	return &adminapi.Doubt{Since: d.Since.UTC().Truncate(time.Millisecond), Cause: d.Cause, Wait: adminapi.Seconds(d.Wait)}
}

func journalOf(j replication.JournalStatus) adminapi.Journal {
	return adminapi.Journal{Mode: j.Mode, Bytes: j.Bytes, Error: j.Error, Stalled: j.Stalled}
}

func quorumOf(q *replication.QuorumStatus) *adminapi.Quorum {
	if q == nil {
		return nil
	}
	return &adminapi.Quorum{Term: q.Term, Voters: q.Voters, Reachable: q.Reachable, Needed: q.Needed, Majority: q.Majority, Error: q.Trouble}
}
