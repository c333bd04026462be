package health

import (
	"slices"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// ofJobs has the kinds of problems that a job causes and its owner must mend. They say nothing about the
// cluster's health.
var ofJobs = []*Kind{deadlock, jobFailing, jobOverdue, holdersDie}

// Faults returns the codes of the problems that make a cluster unhealthy, the worst first.
func Faults(s *adminapi.Status) (codes []string) {
	for _, p := range s.Problems {
		if p.Severity != adminapi.Info && !p.Job {
			codes = append(codes, p.Code)
		}
	}
	return slices.Compact(codes)
}

// Serves reports whether the node of a judged status grants locks, or reaches a node that does.
func Serves(s *adminapi.Status) bool {
	faults := Faults(s)
	if slices.Contains(faults, noMajority.Code) || slices.Contains(faults, noActiveNode.Code) {
		return false
	}
	if len(s.Peers) == 0 {
		j := judge{Status: s}
		return !j.grantsNothing(&adminapi.Peer{This: true})
	}
	return slices.ContainsFunc(s.Peers, func(p adminapi.Peer) bool {
		return p.Address == s.Active && p.Severity != adminapi.Critical
	})
}
