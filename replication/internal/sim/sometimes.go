package sim

import (
	"fmt"
	"strings"
)

// sometimes is a rare situation that runs should reach now and then. A count of zero over many
// seeds shows that the simulator does not test it.
type sometimes int

const (
	sometimesTwoActives sometimes = iota
	sometimesTwoActivesOneKey
	sometimesExpiryMeetsRelease
	sometimesFailoverWithWaiters
	sometimesFailoverMidAcquire
	sometimesRegrantedAfterFailover
	sometimesQueuedAfterFailover
	sometimesHandedOff
	sometimesHandoffRefused
	sometimesHandoffBrokenBeforeReady
	sometimesHandoffBrokenAfterReady
	sometimesHandoffBrokenAtTakeOver
	sometimesHandoffBrokenAfterTakeOver
	sometimesFetched
	sometimesFetchFailed
	sometimesSnapshotRestarted
	sometimesResumed
	sometimesMergedIntoHigher
	sometimesMergeRefused
	sometimesFloorApplied
	sometimesWaiterSkipped
	sometimesGraceEnded
	sometimesHolderBlamed
	sometimesWaiterBlamed
	sometimesOutageBlamed
	sometimesCauseUnknown
	sometimesPoolWaitChecked
	sometimesHistoryPaged
	sometimesCopyChecked
	sometimesBufferedProcessed
	sometimesBufferedTimedOut
	sometimesBufferedNotReady
	sometimesBufferedRedirected
	sometimesStillActive
	sometimesSteppedDownAfterPause
	sometimesSteppedDown
	sometimesFirstReturns
	sometimesFailbackDelayed
	sometimesRaised
	sometimesStandbyLagged
	sometimesStandbyStalled
	sometimesRestartedWithState
	sometimesDialRefused
	sometimesDialUnanswered
	sometimesRejectedPeer
	sometimesListsDiffer
	sometimesTwoHolders
	sometimesStaleWriteRejected
	sometimesOldActiveIgnored
	sometimesCopiesCompared
	sometimesRenewTaken
	sometimesStoredMerged
	sometimesStoredNotMerged
	sometimesHangNoticed
	sometimesMissingLockReturned
	sometimesLossReported
	sometimesSemaphoreFull
	sometimesLimitsDiffer
	sometimesQueuedDespiteRoom
	sometimesRegrantedAmongSeveral
	sometimesMergedBeside
	sometimesMergeDisplacedShared
	// The remaining situations belong to quorum runs.
	sometimesElected
	sometimesElectedWithWaiters
	sometimesLeaderSteppedDown
	sometimesRaftSnapshot
	sometimesQuorumTablesCompared
	sometimesWriteTorn
	sometimesAllLostPower
	sometimesDiskLost
	sometimesDiskDamaged
	sometimesInDoubt
	sometimesJournalFailed
	sometimesStartRefused
	sometimesReloadRefused
	sometimesMemberPromoted
	sometimesMemberRemoved
	sometimesMajorityLost
	sometimesRecovered
	sometimesRejoined
	sometimesSwitchedByReloads
	sometimesSwitchedByRestarts
	sometimesSwitchedByStop
	numSometimes
)

var sometimesNames = [numSometimes]string{
	sometimesTwoActives:                 "two active nodes at once",
	sometimesTwoActivesOneKey:           "two active nodes grant one key",
	sometimesExpiryMeetsRelease:         "expiry and release in one instant",
	sometimesFailoverWithWaiters:        "failover with waiters",
	sometimesFailoverMidAcquire:         "failover with a client mid-acquire",
	sometimesRegrantedAfterFailover:     "resent acquire regranted after a failover",
	sometimesQueuedAfterFailover:        "resent acquire queued after a failover",
	sometimesHandedOff:                  "handed off",
	sometimesHandoffRefused:             "operator's handoff already in progress",
	sometimesHandoffBrokenBeforeReady:   "handoff broken before the successor is ready",
	sometimesHandoffBrokenAfterReady:    "handoff broken after the successor is ready",
	sometimesHandoffBrokenAtTakeOver:    "handoff broken at take over",
	sometimesHandoffBrokenAfterTakeOver: "handoff broken after take over",
	sometimesFetched:                    "more recent copy fetched",
	sometimesFetchFailed:                "fetch failed",
	sometimesSnapshotRestarted:          "snapshot interrupted and restarted",
	sometimesResumed:                    "stream resumed without a snapshot",
	sometimesMergedIntoHigher:           "merge: the other side's grant stays",
	sometimesMergeRefused:               "merge: the local grant stays",
	sometimesFloorApplied:               "lease floor applied",
	sometimesWaiterSkipped:              "disconnected waiter skipped",
	sometimesGraceEnded:                 "waiter's grace ended",
	sometimesHolderBlamed:               "history blames a holder",
	sometimesWaiterBlamed:               "history blames an earlier waiter",
	sometimesOutageBlamed:               "history blames an outage",
	sometimesCauseUnknown:               "history leaves time unknown",
	sometimesPoolWaitChecked:            "history has a wait for a pool",
	sometimesHistoryPaged:               "history is copied in several pages",
	sometimesCopyChecked:                "history answers with a copy",
	sometimesBufferedProcessed:          "buffered request processed",
	sometimesBufferedTimedOut:           "buffered request timed out",
	sometimesBufferedNotReady:           "buffered request not ready",
	sometimesBufferedRedirected:         "buffered request redirected",
	sometimesStillActive:                "paused and still active",
	sometimesSteppedDownAfterPause:      "paused and stepped down",
	sometimesSteppedDown:                "stepped down for a rival",
	sometimesFirstReturns:               "highest priority returns beside an active node",
	sometimesFailbackDelayed:            "failback delayed by crashes",
	sometimesRaised:                     "generation raised",
	sometimesStandbyLagged:              "standby disconnected for lag",
	sometimesStandbyStalled:             "standby disconnected for acknowledging nothing",
	sometimesRestartedWithState:         "restart with the state file",
	sometimesDialRefused:                "dial to a crashed peer refused",
	sometimesDialUnanswered:             "dial to a peer unanswered",
	sometimesRejectedPeer:               "peer rejected",
	sometimesListsDiffer:                "peers lists differ",
	sometimesTwoHolders:                 "too many clients believe they hold one key",
	sometimesStaleWriteRejected:         "stale token rejected",
	sometimesOldActiveIgnored:           "older active node ignored by a client",
	sometimesCopiesCompared:             "copies compared",
	sometimesRenewTaken:                 "a holder learns that its lock is taken",
	sometimesStoredMerged:               "saved locks merged into a cluster that had started",
	sometimesStoredNotMerged:            "saved locks not merged",
	sometimesHangNoticed:                "hanging disk noticed",
	sometimesMissingLockReturned:        "grant that a node lacked held in the end",
	sometimesLossReported:               "lost grant reported",
	sometimesSemaphoreFull:              "semaphore full",
	sometimesLimitsDiffer:               "holders with different limits",
	sometimesQueuedDespiteRoom:          "acquire that fits queued behind a waiter",
	sometimesRegrantedAmongSeveral:      "one of several holders regranted",
	sometimesMergedBeside:               "merge: holders of both sides stay",
	sometimesMergeDisplacedShared:       "merge: shared holder displaced",
	sometimesElected:                    "quorum: leader elected",
	sometimesElectedWithWaiters:         "quorum: leader elected with waiters",
	sometimesLeaderSteppedDown:          "quorum: leader stepped down",
	sometimesRaftSnapshot:               "quorum: snapshot sent",
	sometimesQuorumTablesCompared:       "quorum: tables compared",
	sometimesWriteTorn:                  "quorum: power lost during a write",
	sometimesAllLostPower:               "quorum: all nodes lost power",
	sometimesDiskLost:                   "quorum: disk lost",
	sometimesDiskDamaged:                "disk damaged",
	sometimesInDoubt:                    "locks in doubt",
	sometimesJournalFailed:              "quorum: journal failed",
	sometimesStartRefused:               "quorum: start refused for the journal",
	sometimesReloadRefused:              "quorum: reload refused",
	sometimesMemberPromoted:             "quorum: learner became a voter",
	sometimesMemberRemoved:              "quorum: member removed",
	sometimesMajorityLost:               "quorum: majority lost",
	sometimesRecovered:                  "quorum: recovered by an operator",
	sometimesRejoined:                   "quorum: log discarded for a later cluster",
	sometimesSwitchedByReloads:          "quorum: mode switched by reloads",
	sometimesSwitchedByRestarts:         "quorum: mode switched by restarts",
	sometimesSwitchedByStop:             "quorum: mode switched by a stop of all",
}

// count records that a rare situation has occurred.
func (w *world) count(s sometimes) { w.counts[s]++ }

// Result holds the statistics of a run.
type Result struct {
	// Steps counts the calls into nodes. Hash is a digest of the run's events.
	Steps     int
	Hash      uint64
	Faults    [numFaultKinds]int
	Sometimes [numSometimes]int
	// Runs counts the runs, Exempted those that used any exemption, and Exemptions those that used each.
	Runs, Exempted int
	Exemptions     [numExemptions]int
	// Grants counts the tokens issued. Virtual is the run's length in virtual seconds.
	Grants  int
	Virtual float64
	// Trace lists the run's events if Options.Trace is set or the run failed.
	Trace []string
}

// Add adds the counts of o to r.
func (r *Result) Add(o *Result) {
	r.Steps += o.Steps
	r.Grants += o.Grants
	r.Virtual += o.Virtual
	r.Runs += o.Runs
	r.Exempted += o.Exempted
	for i := range r.Exemptions {
		r.Exemptions[i] += o.Exemptions[i]
	}
	for i := range r.Faults {
		r.Faults[i] += o.Faults[i]
	}
	for i := range r.Sometimes {
		r.Sometimes[i] += o.Sometimes[i]
	}
}

// Table formats the counts as text.
func (r *Result) Table() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d steps, %d grants, %.0f virtual seconds\nfaults:\n", r.Steps, r.Grants, r.Virtual)
	for i, n := range r.Faults {
		fmt.Fprintf(&b, "  %8d %s\n", n, kindNames[i])
	}
	b.WriteString("sometimes:\n")
	for i, n := range r.Sometimes {
		fmt.Fprintf(&b, "  %8d %s\n", n, sometimesNames[i])
	}
	fmt.Fprintf(&b, "%d of %d runs (%.1f%%) used an exemption:\n", r.Exempted, r.Runs, 100*float64(r.Exempted)/float64(max(1, r.Runs)))
	for i, n := range r.Exemptions {
		fmt.Fprintf(&b, "  %8d %s\n", n, exemptionNames[i])
	}
	return b.String()
}
