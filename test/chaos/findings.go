//go:build linux

package chaos

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// findings accumulates the results of all rounds.
type findings struct {
	rounds, calls, grants int
	// stalled counts the rounds in which a node was starved of CPU although no fault paused it.
	stalled int
	// orderedPairs counts the adjacent waiters whose order checkFIFO could verify.
	orderedPairs int
	// beside counts the shared locks that joined other holders, and filled those that took the last
	// place. together counts the keys that AcquireAll acquired, and pooled those that pools granted.
	beside, filled, together, pooled int
	// faults counts the faults by name, and clusters the rounds by size and mode.
	faults, clusters map[string]int
	// lost counts the locks that ended before their release. longestOverlap is the longest time
	// for which a key had too many holders. Both are indexed by the harm of the round.
	lost           [twoActives + 1]int
	longestOverlap [twoActives + 1]time.Duration
	// recovery is the longest time from the end of the faults until the cluster was in sync and
	// served every client.
	recovery time.Duration
	// idle is the longest time that the nodes took to free their clients' resources.
	idle time.Duration
}

func newFindings() *findings {
	return &findings{faults: make(map[string]int), clusters: make(map[string]int)}
}

func (f *findings) count(p *plan, c *callers) {
	f.rounds++
	f.clusters[fmt.Sprintf("%d nodes, %s", p.size, p.replication)]++
	f.calls += len(c.attempts)
	for _, a := range p.faults {
		f.faults[a.name]++
	}
}

// countSharing counts the situations that the attempts of one key have reached.
func (f *findings) countSharing(attempts []*attempt) {
	for a, others := range arrivals(attempts) {
		if a.pooled {
			f.pooled++
		}
		if a.together {
			f.together++
		}
		if a.limit != exclusive && len(others) > 0 {
			f.beside++
		}
		if len(others)+1 == int(a.limit) {
			f.filled++
		}
	}
}

// String formats the findings as Markdown.
func (f *findings) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d rounds, %d acquires, %d of them granted; verified the order of %d adjacent waiters\n", f.rounds, f.calls, f.grants, f.orderedPairs)
	fmt.Fprintf(&b, "%d shared locks joined other holders, %d filled a semaphore; AcquireAll got %d keys, and pools granted %d\n", f.beside, f.filled, f.together, f.pooled)
	fmt.Fprintf(&b, "after the faults the cluster was in sync and served every client within %s\n\n", f.recovery.Round(time.Millisecond))
	fmt.Fprintf(&b, "after a round the nodes were idle within %s\n\n", f.idle.Round(time.Millisecond))
	if f.stalled > 0 {
		fmt.Fprintf(&b, "%d rounds were checked as if a node had been paused, because it logged a pause\n\n", f.stalled)
	}
	b.WriteString("| cluster | rounds |\n|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(f.clusters)) {
		fmt.Fprintf(&b, "| %s | %d |\n", name, f.clusters[name])
	}
	b.WriteString("\n| fault | times |\n|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(f.faults)) {
		fmt.Fprintf(&b, "| %s | %d |\n", name, f.faults[name])
	}
	b.WriteString("\n| worst allowed effect | locks lost | longest time with too many holders of a key |\n|---|---|---|\n")
	for h, name := range []string{harmless: "none", expiresLeases: "leases not renewed in time", losesGrants: "recent grants lost", twoActives: "two active nodes"} {
		if name == "" {
			continue
		}
		fmt.Fprintf(&b, "| %s | %d | %s |\n", name, f.lost[h], f.longestOverlap[h].Round(time.Millisecond))
	}
	return b.String()
}
