//go:build unix

package processtest

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// expectAlert checks that --check-jobs prints exactly a line for each of troubles, and then a command.
func (o *adminShell) expectAlert(keys string, troubles ...string) {
	o.t.Helper()
	args := append([]string{"status", "--check-jobs", "--address", o.admin}, strings.Fields(keys)...)
	_, stderr, code := o.lock(args...)
	lines := strings.Split(strings.TrimSpace(stderr), "\n")
	if code != 1 || len(lines) != len(troubles)+1 {
		o.t.Fatalf("got exit code %d and %q, want 1 and %d lines", code, stderr, len(troubles)+1)
	}
	for i, trouble := range troubles {
		wantParts(o.t, lines[i], trouble)
	}
	wantParts(o.t, lines[len(troubles)], "history --address "+o.admin)
}

func TestProcessJobIsDeclaredCheckedAndRetired(t *testing.T) {
	effort.SkipIfQuick(t)
	o := newOperator(t)
	o.match(0, "run report --and db --monitor 25h -- true", "")
	o.expectAdmin(0, "status --check-jobs", "report", "on time")
	o.expectAdmin(0, "history report", "succeeded")
	o.match(77, "unmonitor db", ".*no job has declared this key.*")

	o.match(1, "run report -- false", "")
	o.match(127, "run missing --monitor 25h -- ./missing", ".*was not found")
	o.expectAlert("", "The job missing failed", "The job report failed")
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

func TestProcessPoolOfOneKeyIsMonitoredLikeThatKey(t *testing.T) {
	effort.SkipIfQuick(t)
	o := newOperator(t)
	const job = "run --any train --try --monitor 25h --quiet --conflict-exit-code 0 "
	o.match(0, job+"-- true", "")
	o.expectAdmin(0, "status --check-jobs train", "on time")

	token := o.acquire("train")
	queued := o.start("run --any train --monitor 25h -- false")
	poll.Until(t, "the job waits", func() bool { return strings.Contains(o.expectAdmin(0, "pools"), "1 waiting") })
	o.want(0, "release", "train", token)
	o.wantExit(queued, 1)
	o.expectAlert("train", "The job train failed")

	o.match(0, job+"--at-least 1h -- true", "")
	o.match(0, job+"-- false", "") // It skips the run.
	o.expectAdmin(0, "status --check-jobs train", "on time")

	o.match(127, "run --any missing --monitor 25h -- ./missing", ".*was not found")
	o.expectAlert("missing", "The job missing failed")

	o.want(0, "acquire", "--any", "late", "--monitor", "1s")
	poll.Until(t, "the job is overdue", func() bool {
		stdout, _, _ := o.lock("status", "--check-jobs", "late", "--address", o.admin)
		return strings.Contains(stdout, "overdue")
	})
}

func TestProcessMonitorRecordsNoRunAndPostponesNoAlert(t *testing.T) {
	effort.SkipIfQuick(t)
	o := newOperator(t)
	o.expectAlert("report", "report is not monitored")
	o.match(0, "monitor report 26h", "")
	o.expectAdmin(0, "status --check-jobs report", "no run yet")

	repeat := func() {
		t.Helper()
		before, _, _ := o.lock("status", "--check-jobs", "--json", "--address", o.admin)
		o.match(0, "monitor report 26h", "")
		after, _, _ := o.lock("status", "--check-jobs", "--json", "--address", o.admin)
		if before == "" || after != before {
			t.Errorf("a repeated declaration changed the job from %s to %s", before, after)
		}
	}
	repeat()
	o.match(1, "run report --at-least 1h -- false", "")
	o.expectAlert("report", "with exit code 1")
	repeat()
}

func TestProcessInvalidMonitorIsAUsageError(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	for flags, want := range map[string]string{"0": "unmonitor", "10ms": "at least 1s", "1h --or b": "the same key", "1h --token 1": "contradict"} {
		s.match(64, "run a --monitor "+flags+" -- true", "(?s).*"+want+".*")
	}
	s.match(64, "run --any a/{0..1} --monitor 1h -- true", "(?s).*the same key.*")
	for args, want := range map[string]string{"a": "such as 26h", "a 0": "unmonitor", "26h a": "invalid interval", "a 600000h": "at most"} {
		s.match(64, "monitor "+args, "(?s).*"+want+".*")
	}
}
