//go:build unix

package processtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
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

func TestProcessHistoryShowsWhatCoversASpanButExportsItOnce(t *testing.T) {
	o := newOperator(t)
	caller := nodetest.Dial(t, o.addr)
	caller.Send("A+note=backup 60 0 db")
	token := caller.ReceiveGrant("db")
	since := time.Now()
	poll.Until(t, "the hold has lasted", func() bool { return time.Since(since) > 10*time.Millisecond })
	caller.Release(token, "db")

	// A fraction of a second names one instant.
	instant := func(t time.Time) string { return t.Truncate(time.Microsecond).Add(1).Format(time.RFC3339Nano) }
	from, middle := instant(since), instant(since.Add(5*time.Millisecond))
	o.expectAdmin(0, "history --since "+from+" --until "+middle, "released", "backup")
	o.expectAdmin(0, "history --until "+middle, "nothing is recorded")
	o.expectAdmin(0, "history --json --since "+from+" --until "+middle, "nothing is recorded")
	o.expectAdmin(0, "history --json --since "+middle+" --until now", "backup")
}

func TestProcessHistoryEndsAtTheFirstSuchTimeAfterSince(t *testing.T) {
	s := newShell(t)
	admin, asked := adminEndpoint(t, http.StatusOK, `{}`)
	for _, c := range []struct{ since, until, want string }{
		{"2020-01-27 02:50", "03:15", "2020-01-27T02:15:59.999999999Z"},
		{"2020-03-28 22:00", "03:15", "2020-03-29T01:15:59.999999999Z"}, // Summer time begins in that night.
		{"2020-01-27 02:50 UTC", "12:15 Asia/Tokyo", "2020-01-27T03:15:59.999999999Z"},
	} {
		cmd := s.caddylock("history", "--address", admin, "--since", c.since, "--until", c.until)
		cmd.Env = append(cmd.Env, "TZ=Europe/Berlin")
		s.wantOf(0, cmd)
		wantParts(t, <-asked, "until="+url.QueryEscape(c.want))
	}
	s.match(cli.ExitUsage, "history --address "+admin+" --since 1799440000", "(?s).*Unix time; write 2027-01-08T20:26:40Z.*")
}

func TestProcessHistoryFindsACustomerWhomAPoolRefused(t *testing.T) {
	o := newOperator(t)
	caller := nodetest.Dial(t, o.addr)
	caller.Greet(wire.ClientID("gateway", "web1", strings.Repeat("x", 22)), 1)
	caller.Acquire("60", "gpu/0")
	caller.Acquire("60", "gpu/1")
	caller.Expect("L 1 gpu/0\nL 1 gpu/1\nA#1+note=customer-4711 60 try -", "T#1 gpu/{0..1}")
	o.expectAdmin(0, "history --note 4711", "skipped", "wanted 1 of gpu/{0..1}", "on gpu/0, still held then", "on gpu/1, still held then")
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
