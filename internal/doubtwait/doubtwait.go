// Package doubtwait decides whether an acquire waits for a node that grants nothing because it may have lost
// locks, as after a power cut. The Go client and the HTTP API share the rule, and the other clients repeat it.
//
// The waiter only postpones giving up. It resends its acquire as in any outage, so it finds the node at once
// if a peer or an operator ends the doubt early. The node holds each attempt for its failure_timeout, so
// every waiter costs one request in that time, however long the doubt lasts.
package doubtwait

import (
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// afterPowerCut is the longest doubt that a power cut causes. A longer one needs an operator, so a job
	// without a limit of its own should fail, and not hang for days.
	afterPowerCut = time.Minute
	// longestLimit is the longest wait that counts as limited. An election's candidate asks for ten years.
	longestLimit = 365 * 24 * time.Hour
)

// Never is a client.Option with which no acquire waits for a doubt. Package client sets it.
var Never any

// Patience is the state of one acquire.
type Patience struct {
	// End is the end of the doubt that the acquire waits for, or zero. Its time to find a node counts from then.
	End time.Time
}

// Consider takes note of a doubt that a node has named. wait is what remains of the acquire's wait.
func (p *Patience) Consider(doubt wire.Doubt, wait time.Duration) {
	left := time.Duration(doubt)
	accepts := left <= wait
	if wait > longestLimit {
		// A node that keeps restarting names a new end each time, so only the first counts.
		accepts = left <= afterPowerCut && p.End.IsZero()
	}
	if left > 0 && accepts {
		p.End = time.Now().Add(left)
	}
}
