package sim

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

// The second and the third run of a fresh seed.
var (
	sharedWithPools = Options{Shared: true, Pools: true}
	quorumWithPools = Options{Quorum: true, Pools: true, CheckHistory: linearizable}
)

func TestPoolCorpus(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for seed, run := range poolCorpus {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if _, err := Run(seed, run); err != nil {
				report(t, err)
			}
		})
	}
}

// poolCorpus holds the seeds that have found bugs in a run with pools.
var poolCorpus = map[uint64]Options{
	// The description of a peer's own process left no room for the next line, on every page of the history.
	160254884024440: quorumWithPools,
	// All nodes stopped just after a handoff, and the former active node saved last.
	191603565576088: sharedWithPools,
	// Both sides of a partition granted one acquire.
	275845383085017: quorumWithPools,
	// A leader lost its majority before its first batch was committed, and was then recovered.
	110258537506114: quorumWithPools,
	// A later waiter of an overlapping pool had not been resent, and was blamed.
	180: quorumWithPools,
	// A follower rewrote a snapshot that was ahead of its log, which made a waiter older.
	264: quorumWithPools,
	// A leader completed the record of a pool after it had lost its tables.
	880276: quorumWithPools,
	// Such a record showed a hold beyond its expiry.
	880319: quorumWithPools,
	// Three brief holds in a row passed a paused waiter, and their 125 ms are unknown.
	5000000013: quorumWithPools,
	// Two brief gaps followed each other after an election, and their 108 ms count as held.
	5000000757: quorumWithPools,
	// A node served for 0.1 ms and crashed. The simulator wrongly expected that to interrupt the outage.
	245044195011343: quorumWithPools,
	// A merge rejected a holder that had already ended. The simulator wrongly moved its end to the merge.
	5000000225: sharedWithPools,
	// A leader took back a grant, and was elected again. The simulator wrongly kept that holder.
	121450293271055: quorumWithPools,
	// Housekeeping stopped watching a pool before the record of its last waiter was complete.
	131889292033456: quorumWithPools,
	// An active node crashed just after it had raised its generation. The simulator wrongly rejected the doubt.
	23832836847207: sharedWithPools,
	// A wait timed out in the step in which its node became active, before the chronicle had taken it over.
	84000001412: quorumWithPools,
	// A node served for 0.3 ms between a pause and its stop, which the history rounds away.
	84000001469: quorumWithPools,
	// A node took its role back on a broken disk, resumed after a jump of its clock, and did not tell its waiters.
	9104002371: sharedWithPools,
	// A leader rebuilt its tables in a failed handoff, and blamed a waiter for the time of a forgotten holder.
	9104000787: quorumWithPools,
	// A node crashed twice on a full disk that refused its manifest too, which leaves an unrecorded lock.
	9104002463: quorumWithPools,
	// The simulator rolled a node back after a crash, which the manual does not allow.
	173847618912750: sharedWithPools,
	// A merge removed the holder of a pool's member, and its time went to an earlier waiter that wanted two.
	77133698563480: quorumWithPools,
	// A node served in doubt from its older copy, with a lock that its stopped peer had released.
	77133698565601: sharedWithPools,
	// A node lost power on a full disk, and went on from an async standby that lacked its last grant.
	113: sharedWithPools,
}
