package replication

import (
	"context"
	"slices"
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
func (n *Node) HasCopiedHistory() bool { return n.historyCopied.Load() }

const (
	// pageTimeout ends the question to a peer that is alive and never answers. The relay notices a dead one sooner.
	pageTimeout = time.Minute
	// minPageRest spreads a long copy on a fast link, where it would otherwise take half of a core from the locks.
	minPageRest = 150 * time.Millisecond
)

// copyHistory fetches what the linked peers know of the past, until the node stops. It asks one peer at a time
// for one page, and then rests as long as that took. So it leaves half of a slow link to the locks.
func (n *Node) copyHistory() {
	for pause := history.CopyInterval; n.rest(pause); {
		pause = history.CopyInterval
		peers := slices.DeleteFunc(slices.Clone(n.Status().Peers), func(p Peer) bool { return !p.Linked })
		copied := len(peers) > 0

		for _, p := range peers {
			began := n.env.Now()
			more, err := n.copyPage(p.Address)
			rest := n.env.Now().Since(began)
			if more {
				pause, rest = 0, max(rest, minPageRest)
			}
			// An error needs no log line, because the link reports the same trouble, and a query names what is missing.
			copied = copied && !more && err == nil
			if !n.rest(rest) {
				return
			}
		}
		n.historyCopied.Store(copied)
	}
}

// copyPage reports whether the peer has more.
func (n *Node) copyPage(peer string) (more bool, err error) {
	if n.history.IsLoading() { // The file may have the same records.
		return true, nil
	}
	ctx, cancel := context.WithTimeout(n.env.Context, pageTimeout)
	defer cancel()
	page, err := n.Ask(ctx, peer, n.history.Question())
	return err == nil && n.history.Take(page), err
}

// rest waits, and reports whether the node still runs.
func (n *Node) rest(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-n.env.Context.Done():
	}
	return !n.env.Stopped()
}
