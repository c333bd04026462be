package replication

import "github.com/caddylock/caddylock/replication/internal/history"

// The types that describe the past.
type (
	HistoryQuery   = history.Query
	HistoryPage    = history.Page
	Record         = history.Record
	Contention     = history.Contention
	LoadPoint      = history.Point
	Coverage       = history.Coverage
	CopiedCoverage = history.Copied
)

// LoadStep is the time that a [LoadPoint] covers.
const LoadStep = history.Step

// History returns the long waits, scheduled runs, expiries and forced releases that this node
// remembers. It adds the other nodes' records only if the query asks for them.
func (n *Node) History(q HistoryQuery) HistoryPage { return n.history.Records(q) }

// MostContended returns up to limit keys with the greatest total wait in the last hour, and in the
// last day. filter selects keys, unless it is nil.
func (n *Node) MostContended(limit int, filter func(key []byte) bool) (hour, day []*Contention) {
	return n.history.Contended(limit, filter)
}

// Load returns the node's load in the last 24 hours, oldest first.
func (n *Node) Load() []LoadPoint { return n.history.Series() }

// Coverage says which times the node's history covers, and which node to ask about the others.
func (n *Node) Coverage() Coverage { return n.history.Coverage() }

// CopiedCoverage says which times the copies cover that a query with these [HistoryQuery.Others] selects.
func (n *Node) CopiedCoverage(others func(node string) bool) []CopiedCoverage {
	return n.history.Copies(others)
}

// HasCopiedHistory reports whether the node had got all that its linked peers know of the past, when it last
// asked them.
func (n *Node) HasCopiedHistory() bool { return n.copier.HasAll() }

// copyHistory fetches what the linked peers know of the past, until the node stops.
func (n *Node) copyHistory() {
	n.copier.Run(func() (linked []string) {
		for _, p := range n.Status().Peers {
			if p.Linked {
				linked = append(linked, p.Address)
			}
		}
		return linked
	})
}
