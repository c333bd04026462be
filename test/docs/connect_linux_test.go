package docs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/ports"
)

const connectPage = "docs/use/connect.md"

// newTeamMember starts a node of "init --team billing". It returns a reader on another machine, who has
// received only the team's client.env and installed it as the manual says. The reader's variables reach no server.
func newTeamMember(t *testing.T) *reader {
	t.Helper()
	r := newTrial(t)
	node := ports.FreeWithOffset(t, pageOffset)
	r.setUp("init --team billing", node)
	r.local = strings.NewReplacer("/etc/billing", r.home+"/etc", "sudo ", "", "lock1,lock2,lock3", node,
		"/usr/local/bin", r.home)
	r.run(`mv "$DIR"/teams/billing/client.env .; rm "$DIR"/teams/billing/ca.pem` + "\n" + r.block(connectPage, "sudo install"))
	return r
}

// awaitTeamKey is like awaitKey, for a reader of [newTeamMember].
func (r *reader) awaitTeamKey(key string, holders, waiters int) {
	r.t.Helper()
	r.awaitKey(key+" --envfile client.env", holders, waiters)
}

func TestConnectPageRuns(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	r.expect(r.block(connectPage, "echo locked"), `\Alocked$`)
	r.expect(r.block(connectPage, "set -a"), `\Abilling/hello free$`)
	r.expect(`SECRET=$(cat client.env) bash -c 'caddylock query billing/hello --envfile <(printenv SECRET)'`, `\Abilling/hello free$`)
	// GitLab's Docker executor lets all users write the file of a variable.
	r.expect("install -m 666 client.env variable; SECRET=variable bash -c 'caddylock query billing/hello "+r.span(connectPage, "--envfile <(cat")+"'", `\Abilling/hello free$`)
	// Docker passes each line as it is.
	r.expect("IFS='\n'; env $(cat client.env) caddylock query billing/hello", `\Abilling/hello free$`)
	r.expect(r.block("docs/reference/admin-api.md", "client.env"), `"keys"`)
	r.expect("caddylock run hello --envfile client.env -- true || echo exit $?", "^exit 77$")
	r.expect(`caddylock run billing/env --envfile client.env -- sh -c 'echo "<$LOCK_ACCESS_TOKEN>"'`, "^<>$")
	r.expect("caddylock acquire billing/held --envfile client.env; caddylock __complete show --envfile client.env bi", "^billing/held$")

	const status = `caddylock status --envfile "$DIR/operator/operator.env"`
	r.run(status + `; sed -i 's/$/ /' "$DIR/operator/password"`)
	r.expect(status+" || echo exit $?", "(?s)ends with a space.*^exit 77$")
}

func TestAnotherCABesideClientEnvCountsOnlyIfTheFileNamesIt(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	r.run("caddylock init --dir other a; cp other/ca/ca.pem .; cp client.env named.env; echo LOCK_TLS_CA=ca.pem >>named.env")
	for _, command := range []string{"caddylock ping", "caddylock ls"} {
		r.run(command + " --envfile client.env")
		r.expect(command+" --envfile named.env || echo exit $?", `trusts the CA in /.*/ca\.pem,.*\nexit 69$`)
	}
}

func TestMistakesOfATeamNameTheirRemedy(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	r := newTeamMember(t)
	r.run("caddylock acquire billing/prod --lease 1h --envfile client.env")
	for command, remedy := range map[string]string{
		"run prod --envfile client.env -- true":                 "prefix",
		"query prod --envfile client.env":                       "prefix",
		"unmonitor prod --envfile client.env":                   "prefix",
		"acquire billing/a --until tomorrow 9:00":               "needs quotes",
		"keep billing/a --until tomorrow 9:00":                  "needs quotes",
		"show prod --envfile client.env":                        "prefix",
		"force-release billing/prod --yes --envfile client.env": "'caddylock release KEY'",
		"run billing/prod --addr lock1,lock2,lock3 -- true":     "pass --tls",
	} {
		r.expect("! caddylock "+command, remedy)
	}
	r.expect("caddylock status --envfile client.env", `operator\s+can\s+see\s+it`)
}

func TestTeamIsNotAskedToConfirmAForceReleaseThatItMayNotDo(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	r.run("caddylock acquire billing/prod --lease 1h --envfile client.env")
	// Opening /dev/ptmx gives the command a new terminal.
	r.expect("caddylock force-release billing/prod --envfile client.env </dev/ptmx || echo exit $?", `\A.*'caddylock release KEY'\nexit 77$`)
}

func TestClusterOfInitAllowsAReservationOfTwoWeeks(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	r := newTeamMember(t)
	const acquire = "caddylock acquire --envfile client.env "
	weekday := time.Now().UTC().AddDate(0, 0, 4).Weekday().String() // Today's name would be ambiguous.
	r.run(acquire + "billing/a --until tomorrow; " + acquire + "billing/b --until " + weekday + "; " + acquire + "billing/c --lease 336h")
	r.expect(acquire+"billing/d --lease 337h || echo exit $?", "(?s)max_lease is.*^exit 77$")
}

func TestTeamSeesWhatIsHeld(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	r.run("caddylock acquire billing/report --lease 10m --name export --envfile client.env")
	r.expect(r.block("docs/operate/status-page.md", "caddylock ls"), `(?s)^billing/report +billing:"export.*^held by`)
	r.expect(r.block("docs/operate/troubleshooting.md", "caddylock status"), "^1 key is held")
}

func TestCommandsOfTheGuidesRunForATeam(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	r.env = append(r.env, "USER=ana")
	r.install("train", "#!/bin/sh\necho \"devices $CUDA_VISIBLE_DEVICES\"")
	r.install("ssh", "#!/bin/sh\nexec sh -c \"$3\"")
	for _, program := range []string{"celery", "nightly-sync", "scheduler", "worker"} {
		r.install(program, "#!/bin/sh\necho \"under $LOCK_KEY\"")
	}

	for page, want := range map[string]string{"pools": `^devices [0-3](,[0-3])?$`, "election": "^under billing/"} {
		blocks := strings.Split(readFile(t, repository, fmt.Sprintf("docs/use/%s.md", page)), "```sh\n")[1:]
		if len(blocks) == 0 {
			t.Errorf("%s has no commands", page)
		}
		for _, block := range blocks {
			script, _, _ := strings.Cut(block, "```")
			r.expect(script, want)
		}
	}

	r.run(r.span("docs/use/pools.md", "caddylock acquire"))
	r.expect("caddylock run --any 'billing/gpu/{0..3}' --take 3 --envfile client.env -- printenv LOCK_KEYS", "^billing/gpu/0 billing/gpu/1 billing/gpu/3$")

	const schedules = "docs/use/schedules.md"
	r.expect(r.cronCommand(schedules, "0 3 * * *"), "^under billing/")
	_, unit, _ := strings.Cut(r.block(schedules, "ExecStart="), "ExecStart=")
	timer, _, _ := strings.Cut(unit, "\n")
	r.expect(timer, "ana-nightly-sync") // It skips the job, and names the run from cron.
	r.expect(r.block(schedules, "--check-jobs"), "billing/nightly-sync +on time")
	r.expect(r.block(schedules, "caddylock unmonitor"), "^$")
	r.expect("caddylock status --check-jobs --envfile client.env", "no job is monitored")
}
