package replication

import (
	"context"
	"time"

	"github.com/caddylock/caddylock/replication/internal/history"
)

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
// remembers. They include those of other nodes only if the query asks for them.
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

// pageTimeout ends the question to a peer that is alive and never answers. The relay notices a dead one sooner.
const pageTimeout = time.Minute

// copyHistory fetches what the linked peers know of the past, until the node stops. It asks one peer at a time
// for one page, and then rests as long as that took. So it leaves half of a slow link or processor to the locks.
func (n *Node) copyHistory() {
	for pause := history.CopyInterval; n.rest(pause); {
		pause = history.CopyInterval
		for _, p := range n.Status().Peers {
			if !p.Linked {
				continue
			}
			began := n.env.Now()
			if n.copyPage(p.Address) {
				pause = 0
			}
			if !n.rest(n.env.Now().Since(began)) {
				return
			}
		}
	}
}

// copyPage reports whether the peer has more. An error needs no log line, because the link reports the same
// trouble, the next round asks again, and a query names what is missing.
func (n *Node) copyPage(peer string) (more bool) {
	question := n.history.Question()
	if question == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(n.env.Context, pageTimeout)
	defer cancel()
	page, err := n.Ask(ctx, peer, question)
	return err == nil && n.history.Take(page)
}

// rest waits, and reports whether the node still runs.
func (n *Node) rest(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-n.env.Context.Done():
	}
	return !n.env.Stopped()
}
