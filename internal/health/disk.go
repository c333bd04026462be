package health

import (
	"slices"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func (j *judge) doubt() {
	d := j.Doubt
	if d == nil {
		return
	}

	var end string
	if !d.Until.IsZero() {
		end = "the doubt ends by itself at " + timeText(d.Until)
	}

	lost := "Locks may have been lost at " + timeText(d.Since)
	var problem *adminapi.Problem
	switch {
	case j.Quorum != nil && d.Wait > 0:
		problem = j.report(locksInDoubt, "This node may lack locks, and does not vote until a majority has given it those or they have expired.",
			d.Cause, "the wait lasts for another "+d.WaitText())
		// Only a majority can remove a voter, so a change of peers would not help.
		problem.Advice = "Start any node that is down, because it may have the locks. To accept the loss, see 'caddylock recover'."
	case d.Wait > 0:
		problem = j.report(locksInDoubt, lost+", so this node grants nothing.", d.Cause, "this node grants nothing for another "+d.WaitText(), end)
	default:
		problem = j.report(locksInDoubt, lost+", so their keys can be granted again.", d.Cause, end)
	}
	if !slices.ContainsFunc(j.Peers, func(p adminapi.Peer) bool { return isUnreachable(&p) }) {
		problem.Advice = "Wait until the doubt ends. To accept the loss sooner, see 'caddylock recover'."
	}
}

func (j *judge) disk() {
	const cannotWrite = "This node cannot write the journal to its disk, so "
	journal := &j.Journal
	switch {
	case journal.Replaced && !journal.Stalled:
		problem := j.report(dataReplaced, "This node has found other data in the place of its own, so it writes nothing. It still limits requests.", journal.Error)
		problem.Advice = "Restart Caddy, which can cost a lease of 503s. When you copy its data directory, leave out the folders lock and caddylock."
		return
	case journal.Replaced:
		j.report(dataReplaced, "This node has found other data in the place of its own, so it grants no locks and writes nothing.", journal.Error)
		return // The storage fails for the same reason.
	case j.Quorum != nil && journal.Error != "":
		j.report(diskStalled, cannotWrite+"it cannot store changes for the majority.", journal.Error)
	case journal.Stalled:
		j.report(diskStalled, cannotWrite+"it grants no locks.", journal.Error)
	case journal.Error != "":
		j.report(journalFails, cannotWrite+"a crash would lose its locks.", journal.Error)
	case journal.Slow:
		j.report(diskSlow, "A flush of this node's disk is overdue, so replies about leases of over a minute are delayed.")
	}
	if j.StorageError == "" {
		return
	}

	effect := "only the journal keeps the locks"
	switch {
	case journal.Mode == "" || journal.Stalled:
		effect = "locks are lost"
	case journal.Mode == "off" || journal.Error != "":
		effect = "the locks depend on the journal's reserved space"
	}
	j.report(storageFails, "This node cannot write the data directory, so "+effect+" if it is the last to stop.", j.StorageError)
}
