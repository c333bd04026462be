//go:build unix

package processtest

import (
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

func TestProcessJobIsDeclaredCheckedAndRetired(t *testing.T) {
	effort.SkipIfQuick(t)
	o := newOperator(t)
	o.match(0, "run report --and db --monitor 25h -- true", "")
	o.expectAdmin(0, "status --check-jobs", "report", "on time")
	o.expectAdmin(0, "history report", "succeeded")
	o.match(77, "unmonitor db", ".*no job has declared this key.*")

	o.match(1, "run report -- false", "")
	o.match(127, "run missing --monitor 25h -- ./missing", ".*was not found")
	o.expectAdmin(1, "status --check-jobs", "failing or overdue: missing, report")
	o.expectAdmin(0, "status --check", "job-failing", "unmonitor KEY")

	o.match(0, "unmonitor report", "")
	o.match(0, "unmonitor missing", "")
	o.expectAdmin(0, "status --check-jobs", "no job is monitored")

	o.want(0, "acquire", "late", "--monitor", "1s")
	poll.Until(t, "the job is overdue", func() bool {
		_, _, code := o.lock("status", "--check-jobs", "--address", o.admin)
		return code == 1
	})
	o.expectAdmin(0, "status --check", "job-overdue", "unmonitor KEY")
}

func TestProcessJobRunsWithAWarningAtAnOlderServer(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	s.serve()
	old := s.serveWithoutAbilities()
	stdout, stderr := s.want(0, "run", "job", "--addr", old, "--monitor", "1h", "--quiet", "--", "echo", "ran")
	wantParts(t, stdout+stderr, "ran\n", "warning: --monitor has no effect, because the server is too old")
	s.match(77, "unmonitor job --addr "+old, ".*too old.*")
}

func TestProcessInvalidMonitorIsAUsageError(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	for flags, want := range map[string]string{"0": "unmonitor", "10ms": "at least 1s", "1h --or b": "the same key", "1h --token 1": "contradict"} {
		s.match(64, "run a --monitor "+flags+" -- true", "(?s).*"+want+".*")
	}
}
