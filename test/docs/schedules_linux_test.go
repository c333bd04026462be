package docs

import (
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

const (
	schedulesPage = "docs/use/schedules.md"
	jobsPage      = "docs/reference/jobs.md"
	noOutput      = `\A\z`
)

var crontabLine = regexp.MustCompile(`(?m)^(?:[\d*-]+ ){5}(.*)`)

// cronCommand returns the command of a page's first crontab line that contains part.
func (r *reader) cronCommand(page, part string) string {
	r.t.Helper()
	for _, line := range crontabLine.FindAllStringSubmatch(readFile(r.t, repository, page), -1) {
		if strings.Contains(line[0], part) {
			return line[1]
		}
	}
	r.t.Fatalf("%s has no crontab line with %q", page, part)
	return ""
}

func TestReadmeReportsAFailedJob(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.startServer()
	r.expect("set +e\n"+r.block("README.md", "-- false")+"echo exit $?", "(?s)report failed at .* with exit code 1.*^exit 1$")
}

func TestTeamIsToldOnlyOfAJobInTrouble(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	r := newTeamMember(t)
	r.install("nightly-sync", "#!/bin/sh\nexit 3")
	r.install("report", "#!/bin/sh")
	r.install("curl", "#!/bin/sh\necho \"$@\"")
	expectTold := func(want string) {
		t.Helper()
		r.expect(r.cronCommand(schedulesPage, "* caddylock status")+" || true", want)
		r.expect(r.cronCommand(schedulesPage, "curl"), want)
	}

	expectTold("billing/nightly-sync is not monitored")
	r.expect(r.block(schedulesPage, "caddylock monitor"), "no run yet")
	expectTold(noOutput)
	r.run("! " + r.cronCommand(schedulesPage, "caddylock run"))
	expectTold("billing/nightly-sync failed at .* with exit code 3")

	r.run(r.cronCommand("README.md", "caddylock run"))
	r.expect(r.cronCommand("README.md", "--check-jobs"), noOutput)

	r.expect("! caddylock monitor other/job 26h --envfile client.env", "prefix")
	r.expect(`! caddylock unmonitor billing/report --envfile "$DIR/operator/operator.env"`, "client.env of the job's team")
}

func TestCrontabLinesForOtherJobsRun(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	r := newTeamMember(t)
	if r.run("command -v bash >/dev/null && command -v gzip || true") == "" {
		t.Skip("bash or gzip is not installed")
	}
	r.install("pg_dump", "#!/bin/sh\necho rows; exit 3")
	dump := r.cronCommand(schedulesPage, "gzip")
	r.expect(dump+" || echo exit $?", "^exit 3$")
	r.expect(dump+"; gzip -d <dump.gz", "^rows$") // The skip leaves the file alone.

	r.install("vacuum", "#!/bin/sh\necho under $LOCK_KEY; exit 4")
	r.expect("! "+r.cronCommand(jobsPage, "vacuum"), "^under billing/db$")
	r.expect("! caddylock status --check-jobs billing/vacuum --envfile client.env", "exit code 4")

	r.install("export", "#!/bin/sh")
	for _, day := range []struct{ schedule, seconds string }{{"* 5 ", "266400"}, {"* 1-4 ", "93600"}} {
		r.run(strings.Replace(r.cronCommand(jobsPage, day.schedule), "--at-least 5m", "", 1))
		r.expect("caddylock status --check-jobs billing/export --json --envfile client.env", `"interval":`+day.seconds)
	}
}
