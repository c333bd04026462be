package health

import (
	"slices"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// seenByOneNode has the kinds of problems that a node's peers cannot find in their own status.
var seenByOneNode = []*Kind{
	dataReplaced, auditStalled, notServing, connectionsFull, auditFails,
	twoHolders, journalFails, diskSlow, storageFails, decisionsLost, repeatedFailovers, handoffsFail, holdersDie, poolIdle,
	limitReached, nearLimit, clientNearLimit, denialLoop, tokenGuessing, requestsRejected, requestsDenied,
}

// Include adds the problems that only a peer can see to s. Both have been judged for the same operator.
func Include(s, peer *adminapi.Status) {
	for _, p := range peer.Problems {
		// Every node has all keys, so the active node's usage stands for the cluster's.
		repeats := p.Code == nearLimit.Code && (peer.Role != "active" || hasSummary(s, p.Summary))
		if repeats || indexOf(seenByOneNode, p.Code) < 0 {
			continue
		}

		p.Node = peer.Node
		p.Summary = wire.Printable(peer.Node) + " reports: " + p.Summary
		s.Problems = append(s.Problems, p)
	}

	isBlocked := (&judge{Status: peer}).isBlocked()
	for i := range s.Peers {
		if p := &s.Peers[i]; isBlocked && p.Address == peer.Node && p.Address == s.Active {
			p.State, p.Severity = stateGrantsNothing, adminapi.Critical
		}
	}

	slices.SortStableFunc(s.Problems, func(a, b adminapi.Problem) int { return indexOf(kinds, a.Code) - indexOf(kinds, b.Code) })
}

func hasSummary(s *adminapi.Status, summary string) bool {
	return slices.ContainsFunc(s.Problems, func(p adminapi.Problem) bool { return p.Summary == summary })
}

func indexOf(list []*Kind, code string) int {
	return slices.IndexFunc(list, func(k *Kind) bool { return k.Code == code })
}
