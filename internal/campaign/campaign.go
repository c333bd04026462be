// Package campaign tells an election's candidate from a waiter that is stuck.
//
// A candidate says that it expects a long wait by requesting one. Unlike a fact, that needs no question
// before the acquire, and the nodes of all releases replicate and store it.
package campaign

import "time"

// Wait is the wait that a candidate requests: ten years.
const Wait = 3650 * 24 * time.Hour

// IsCandidate reports whether a waiter with this much of its wait left is a candidate. A much longer wait is a
// program's way to write "forever", such as the greatest integer, and says nothing about what it expects.
func IsCandidate(left time.Duration) bool { return Wait/2 < left && left < 2*Wait }
