package replication

import "github.com/caddylock/caddylock/replication/internal/history"

// The types that describe the past.
type (
	HistoryQuery = history.Query
	HistoryPage  = history.Page
	Record       = history.Record
	Contention   = history.Contention
	LoadPoint    = history.Point
	Coverage     = history.Coverage
)

// LoadStep is the time that a [LoadPoint] covers.
const LoadStep = history.Step

// History returns the long waits, scheduled runs, expiries and forced releases that this node has
// decided and still remembers.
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
