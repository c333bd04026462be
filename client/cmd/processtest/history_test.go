//go:build unix

package processtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

func TestProcessFailedRunsOutlastRoutineOnesAndARestart(t *testing.T) {
	o := newOperator(t)
	o.want(3, "run", "exits", "--at-least", "1m", "--", "sh", "-c", "exit 3")
	o.want(124, "run", "hangs", "--at-least", "10ms", "--at-most", "50ms", "--", "sleep", "60")
	o.want(127, "run", "broken", "--", o.writeExecutable("job", "#!/no/such/interpreter\n"))
	o.want(0, "run", "works", "--at-least", "1m", "--", "true")

	caller := nodetest.Dial(t, o.addr)
	for range 150 {
		caller.Call("R+final+outcome=ok " + caller.Acquire("60", "routine") + " routine")
	}
	caller.HangUp()

	o.server.Stop()
	o.serve()
	o.expectAdmin(0, "history", "failed", "exit code 3", "exit code 124", "exit code 127", "succeeded", "149 since", "repeats are folded")
	o.expectAdmin(0, "history rout", "nothing is recorded for rout", "these keys begin so: routine", "monitor KEY")
	if out := o.expectAdmin(0, "history --limit 120", "there are older records"); strings.Count(out, "routine") != 120 {
		t.Errorf("with a limit: got\n%swant 120 records", out)
	}
}

func TestProcessHistoryEndsWithTheSecondThatUntilNames(t *testing.T) {
	o := newOperator(t)
	o.want(0, "run", "first", "--at-least", "1m", "--", "true")
	var first adminapi.Record
	if out, _ := o.wantAdmin(0, "history", "--json"); json.Unmarshal([]byte(out), &first) != nil {
		t.Fatalf("got %q, want one record", out)
	}
	poll.Until(t, "the next second has begun", func() bool { return time.Now().Unix() > first.Until.Unix() })
	o.want(0, "run", "second", "--at-least", "1m", "--", "true")

	if out := o.expectAdmin(0, "history --since 1h --until "+first.Until.Format(time.RFC3339), "first"); strings.Contains(out, "second") {
		t.Errorf("got\n%swant only the first run", out)
	}
	o.expectAdmin(0, "history --until 1h", "nothing is recorded until")
	o.expectAdmin(0, "history --until yesterday", "nothing is recorded until")
	o.expectAdmin(cli.ExitUsage, "history --since 1h --until 2h", "which is before --since")
	o.expectAdmin(cli.ExitUsage, "history --until 1h --contended", "leave out")
}

func TestProcessEmptyHistoryNamesItsGapFirstAndAdvisesNoMonitorThatTheJobHas(t *testing.T) {
	o := &adminShell{shell: newShell(t)}
	o.admin = ports.Free(t)
	o.server = o.serveWith(`"monitor":[{"key":"nightly"}]`)

	_, out := o.wantAdmin(0, "history", "nightly")
	wantParts(t, out, "the key is monitored")
	if gap := strings.Index(out, "the history begins at"); gap < 0 || gap > strings.Index(out, "nothing is recorded") || strings.Contains(out, "--monitor") {
		t.Errorf("got\n%swant the start of the history first, and no advice to monitor the key", out)
	}
}

func TestProcessCommandThatCannotStartIsAFailingJob(t *testing.T) {
	o := &adminShell{shell: newShell(t)}
	o.admin = ports.Free(t)
	o.server = o.serveWith(`"monitor":[{"key":"missing"},{"key":"script"},{"key":"folder"},{"key":"elsewhere"}]`)

	o.match(127, "run missing --at-least 1h"+skipQuietly+"-- ./missing", ".*was not found")
	o.want(127, "run", "script", "--", o.writeExecutable("job", "#!/usr/bin/env no-such-thing\n"))
	o.want(126, "run", "folder", "--", o.Dir)
	o.match(0, "query missing script folder", `(\w+ free\n){3}`)

	// Another machine has run this job, so run neither waits nor reports.
	o.match(0, "run elsewhere --at-least 1h -- true", "")
	o.match(127, "run elsewhere -- ./missing", ".*was not found; .*")

	var status adminapi.Status
	if err := json.Unmarshal([]byte(o.expectAdmin(0, "status --json")), &status); err != nil {
		t.Fatal(err)
	}
	got := make(map[string]string)
	for _, job := range status.Monitored {
		got[job.Raw()] = fmt.Sprintf("%s %d", job.State, job.ExitCode)
	}
	want := map[string]string{"missing": "failing 127", "script": "failing 127", "folder": "failing 126", "elsewhere": "ran 0"}
	if !maps.Equal(got, want) {
		t.Errorf("got the jobs %v, want %v", got, want)
	}
}
