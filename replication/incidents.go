package replication

import (
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Incidents counts events that are over, but that an operator should hear of.
type Incidents struct {
	// Conflicts counts the keys that had two holders, ExpiredWaited the leases that expired while others
	// waited, and Denied the requests that the access rules denied. They cover the last 15 minutes.
	Conflicts, ExpiredWaited, Denied uint64
	// Failovers to this node and FailedHandoffs from it cover the last 30 minutes.
	Failovers, FailedHandoffs uint64
}

// The totals are sampled at sampleInterval. The two windows are numbers of samples.
const (
	sampleInterval = time.Minute
	shortWindow    = 15
	longWindow     = 30
)

// incidentSamples has the past totals, the newest first. They are zero for the time before the start.
type incidentSamples struct {
	mu     sync.Mutex
	totals [longWindow + 1]Incidents
}

func incidentTotals(stats *Stats, moves *RoleTransitions) Incidents {
	return Incidents{
		Conflicts: stats.Conflicts, ExpiredWaited: stats.ExpiredWaited, Denied: stats.Refused[wire.CodeDenied],
		Failovers: moves.Failovers.Count, FailedHandoffs: moves.FailedHandoffs,
	}
}

func (n *Node) sampleIncidents() {
	stats, status := n.Stats(), n.Status()

	s := &n.incidents
	s.mu.Lock()
	defer s.mu.Unlock()
	copy(s.totals[1:], s.totals[:])
	s.totals[0] = incidentTotals(&stats, &status.Moves)
}

// RecentIncidents returns the recent part of the totals in the node's current statistics and status.
func (n *Node) RecentIncidents(stats *Stats, status *Status) Incidents {
	now := incidentTotals(stats, &status.Moves)

	s := &n.incidents
	s.mu.Lock()
	defer s.mu.Unlock()
	short, long := &s.totals[shortWindow], &s.totals[longWindow]
	return Incidents{
		Conflicts:      now.Conflicts - short.Conflicts,
		ExpiredWaited:  now.ExpiredWaited - short.ExpiredWaited,
		Denied:         now.Denied - short.Denied,
		Failovers:      now.Failovers - min(now.Failovers, long.Failovers), // An engine that is just starting has no totals yet.
		FailedHandoffs: now.FailedHandoffs - min(now.FailedHandoffs, long.FailedHandoffs),
	}
}
