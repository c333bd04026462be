package docs

import (
	"cmp"
	"fmt"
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

var (
	crontabLine = regexp.MustCompile(`(?m)^(?:[\d*-]+ ){5}(.*)`)
	crontabPath = regexp.MustCompile(`(?m)^PATH=.*`)
)

// cronCommand returns the command of a page's first crontab line that contains part. The command gets
// the PATH of its own code block, or else cron's, which lacks /usr/local/bin.
func (r *reader) cronCommand(page, part string) string {
	r.t.Helper()
	for _, line := range crontabLine.FindAllStringSubmatch(readFile(r.t, repository, page), -1) {
		if strings.Contains(line[0], part) {
			path := cmp.Or(crontabPath.FindString(r.block(page, line[0])), "PATH=/usr/bin:/bin")
			return "(" + path + "; " + line[1] + ")"
		}
	}
	r.t.Fatalf("%s has no crontab line with %q", page, part)
	return ""
}

func TestReadmeCrontabIsSilentUntilTheJobFails(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	check := r.cronCommand("README.md", "--check-jobs")
	r.run(r.block("README.md", "caddylock monitor"))
	r.expect(check, noOutput)
	r.expect("! "+strings.Replace(check, "report", "repot", 1), "billing/repot is not monitored")

	r.install("report", "#!/bin/sh")
	r.expect(r.cronCommand("README.md", "caddylock run")+"; "+check, noOutput)
	r.run(`caddylock force-release billing/report --yes --envfile "$DIR/operator/operator.env"`)

	r.install("report", "#!/bin/sh\nexit 3")
	r.run("! " + r.cronCommand("README.md", "caddylock run"))
	r.expect(check+" || echo exit $?", "(?s)report failed at .* with exit code 3.*^exit 1$")
}

func TestAlertEndsWithACommandThatShowsTheRun(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	r.run("mv client.env 'our team.env'")
	for _, key := range []string{"billing/report", `"billing/ana's \$HOME; *"`} {
		args := key + " --envfile 'our team.env'"
		r.run("! caddylock run " + args + " --monitor 26h -- false")
		_, command, _ := strings.Cut(r.run("! caddylock status --check-jobs "+args), "type: ")
		r.expect(command, "failed")
	}
}

func TestAlertNamesAReservationButNoFinishedRun(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	r.run("caddylock run billing/done --at-least 1h --monitor 1s --envfile client.env -- true")
	r.run("caddylock acquire billing/taken --lease 1h --monitor 1s --name ana --envfile client.env")
	const awaitAlert = "while caddylock status --envfile client.env --check-jobs %s; do sleep 0.1; done"
	r.expect(fmt.Sprintf(awaitAlert, "billing/taken"), `is overdue.* held by billing:"ana@.+ since \d`)
	r.expect(fmt.Sprintf(awaitAlert, "billing/done"), `is overdue.* expected every \S+$`)
}

func TestTeamIsToldOnlyOfAJobInTrouble(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	r := newTeamMember(t)
	r.install("nightly-sync", "#!/bin/sh\nexit 3")
	check := r.cronCommand(schedulesPage, "* caddylock status")

	r.expect("! "+check, "billing/nightly-sync is not monitored")
	r.expect(r.block(schedulesPage, "caddylock monitor"), "no run yet")
	r.expect(check, noOutput)
	r.run("! " + r.cronCommand(schedulesPage, "caddylock run"))
	r.expect("! "+check, "billing/nightly-sync failed at .* with exit code 3")

	r.expect("! caddylock monitor other/job 26h --envfile client.env", "prefix")
	r.expect(`! caddylock unmonitor billing/nightly-sync --envfile "$DIR/operator/operator.env"`, "client.env of the job's team")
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
