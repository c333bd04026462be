// Package health judges a node's status. It is the only place that decides what is a problem: the
// command, the status page and the metrics show its result.
//
// It reads nothing but the status, so an operator learns only what the status already shows to that
// operator. And the command can judge the status of a release that sends no problems.
package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxOfKind limits the listed problems with one code.
const maxOfKind = 5

// Judge fills in the problems of a status, and the states of its peers, jobs and expiries. denials are
// the node's recent ones, if the operator may see them.
func Judge(s *adminapi.Status, denials []adminapi.Denial, now time.Time) {
	j := &judge{Status: s, now: now, found: make(map[*Kind][]adminapi.Problem)}
	j.service()
	j.redundancy()
	j.peers()
	j.versions()
	j.doubt()
	j.disk()
	j.audit()
	j.blocked()
	j.incidents()
	j.expiries()
	j.jobs()
	j.waits()
	j.pools()
	j.limits()
	j.clientLimits()
	j.access(denials)

	s.Problems = []adminapi.Problem{}
	for _, kind := range kinds {
		found := j.found[kind]
		if more := len(found) - maxOfKind; more > 0 {
			found = found[:maxOfKind]
			found[maxOfKind-1].More = more
		}
		s.Problems = append(s.Problems, found...)
	}
}

type judge struct {
	*adminapi.Status
	now   time.Time
	found map[*Kind][]adminapi.Problem
}

// report adds a problem with a line for each detail that is not empty. The caller may complete the result
// until the next report.
func (j *judge) report(kind *Kind, summary string, details ...string) *adminapi.Problem {
	details = slices.DeleteFunc(details, func(line string) bool { return line == "" })
	for i := range details {
		details[i] = wire.Printable(details[i])
	}

	found := append(j.found[kind], adminapi.Problem{
		Code: kind.Code, Severity: kind.Severity, Advice: kind.advice, Job: slices.Contains(ofJobs, kind),
		Summary: wire.Printable(summary), Detail: strings.Join(details, "\n"),
	})
	j.found[kind] = found
	return &found[len(found)-1]
}

func timeText(t time.Time) string { return t.UTC().Format(time.DateTime + " MST") }

// count writes a number with a noun whose plural ends in s.
func count[N int | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
