// Package campaign tells an election's candidate from a waiter that is stuck.
//
// A candidate says that it expects a long wait by requesting one. Unlike a fact, the wait is replicated and
// stored by the nodes of all releases.
//
// A candidate also asks for an offer. Otherwise one that has died together with the leader would be granted
// the key, and the election would have no leader for a second lease.
package campaign

import "time"

// Wait is the wait that a candidate requests: ten years.
const Wait = 3650 * 24 * time.Hour

// IsCandidate reports whether a waiter with this much of its wait left is a candidate. A much longer wait is a
// program's way to write "forever", such as the greatest integer, and says nothing about what it expects.
func IsCandidate(left time.Duration) bool { return Wait/2 < left && left < 2*Wait }
