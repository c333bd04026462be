package docs

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/languages"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

var (
	withPrometheus  = flag.Bool("day.prometheus", false, "let Prometheus watch the ordinary day")
	withLastRelease = flag.Bool("day.last-release", false, "give a second team the clients of the last release")
	evening         = flag.Duration("day.evening", 0, "how long the ordinary day goes on with only its leaders")
)

// TestOrdinaryDayIsQuiet plays a day without any fault on the cluster of "init --team". It fails on any
// reconnect, refusal, warning, problem or alert that the day does not deserve.
//
// To add a program, put a shell script into testdata/day. All scripts run at once, each in its own folder,
// with the variables of the team billing and the functions of functions.inc. These comments have a meaning:
//
//	# > PATTERN            the next line of the output or of standard error; any other line fails
//	# recipe PAGE TEXT     stands for the first code block of that page which contains the text
//	# Not in release 0.20  the command of that release leaves the script out
//
// Every library plays testdata/day/library.txt. CADDYLOCK_BINARY names another program for the nodes.
func TestOrdinaryDayIsQuiet(t *testing.T) {
	effort.SkipIfQuick(t)
	// This is not parallel, because a node that the other tests starve rightly warns of it.
	teams := []*dayTeam{{name: "billing", source: "../..", drivers: map[string]string{"go": "go-driver"}}}
	if *withLastRelease {
		teams = append(teams, lastReleaseTeam(t, "search"))
	}
	for _, team := range teams { // Compilers must not compete with the nodes.
		for _, language := range languages.All {
			t.Run(team.name+"/build/"+language, func(t *testing.T) { team.buildDrivers(t, language) })
		}
	}

	d := startDay(t)
	defer d.checkLog(len(d.servers.printed()))
	defer d.checkTraffic()
	defer d.watchProblems()()
	if *withPrometheus {
		defer d.watchAlerts()()
	}

	for _, team := range teams {
		d.work(team)
	}

	time.Sleep(*evening) // Pings and renewals go on, and the log sums up each minute.
	d.run(as("billing", "caddylock status --check"))
	d.checkNoLongWait()
}

// A day is a cluster, and the reader who operates it.
type day struct {
	*reader
	// dir is the folder of init, and nodes has the addresses by priority.
	dir   string
	nodes []string
	// servers has the logs of all nodes.
	servers *process
	tap     *tap
}

// A dayTeam runs all programs, with its name in place of "billing".
type dayTeam struct {
	name string
	// source is the tree of its clients.
	source string
	// release is the number of an earlier release, whose command is in source. It is empty for today's code.
	release string
	// drivers has the shell command of each library's conformance driver.
	drivers map[string]string
}

// startDay returns when the cluster has come to rest.
func startDay(t *testing.T) *day {
	t.Helper()
	d := &day{reader: newTrial(t)}
	d.dir = d.run(`printf %s "$DIR"`)
	d.run(`ln -s "$(readlink caddy)" go-driver`)
	if program := os.Getenv("CADDYLOCK_BINARY"); program != "" {
		d.run("ln -sf '" + program + "' caddy")
	}
	for range 3 {
		d.nodes = append(d.nodes, ports.FreeWithOffset(t, pageOffset))
	}

	printed := d.run(`caddylock init --team billing --team search --dir "$DIR" ` + strings.Join(d.nodes, " "))
	d.run(`printf 'monitor billing/%s 26h\n' nightly-sync by-acquire by-http >>"$DIR/cluster.caddyfile"`)
	starts := serverCommand.FindAllString(printed, -1)
	for i, node := range d.nodes {
		starts[i] = strings.TrimSpace(starts[i]) + " --pidfile '" + d.nodeDir(node) + "/pid'"
	}
	d.servers = d.start(strings.Join(starts, "\n"))
	d.servers.succeed()

	// Another node may win the first election, and its failback would move the clients.
	d.repeat(asTeam("billing", "caddylock ping --addr "+d.nodes[0]+" | grep ' active'"))
	poll.Until(t, "no node reports a problem", func() bool { return d.problems() == nil })
	d.tap = d.startTap()
	return d
}

// work runs a team's libraries, and then its scripts. The candidates of today's clients stay until the day ends.
func (d *day) work(team *dayTeam) {
	d.t.Helper()
	d.save(team.name+".env", d.tap.addresses.Replace(readFile(d.t, os.DirFS(d.dir), "teams/"+team.name+"/client.env")))
	connect := `set -a; . "$HOME/` + team.name + `.env"; set +a; cd "$(mktemp -d -p "$HOME")"` + "\n"
	if team.release != "" {
		connect += "PATH='" + team.source + "':$PATH\n"
	}

	var programs sync.WaitGroup
	defer programs.Wait()
	follow := func(name, script string, check func(*process)) {
		p := d.start(connect + script)
		programs.Go(func() {
			d.t.Run(team.name+"/"+name, func(t *testing.T) {
				own := *p
				own.t = t
				check(&own)
			})
		})
	}

	for name, driver := range team.drivers {
		follow(name, "export LOCK_NAME="+name+"; exec "+driver, func(p *process) { playLibrary(p, team, name) })
	}
	programs.Wait() // On two cores, the scripts would starve an interpreter that is starting.

	files, _ := filepath.Glob("testdata/day/*.sh")
	for _, file := range files {
		script := d.scriptFor(team, file)
		if !strings.Contains(script, "# Not in release "+team.release+"\n") {
			follow(filepath.Base(file), script, func(p *process) { checkStatedOutput(p, script) })
		}
	}
}

var (
	recipeComment = regexp.MustCompile(`(?m)^# recipe (\S+) (.*)$`)
	outputComment = regexp.MustCompile(`(?m)^# > (.*)$`)
	cronSchedule  = regexp.MustCompile(`^PATH=.*\n([\d*/]+ ){5}`)
	envfileFlag   = regexp.MustCompile(` --envfile \S*client\.env`)
)

// scriptFor returns a script of the day with its functions and recipes.
func (d *day) scriptFor(team *dayTeam, file string) string {
	d.t.Helper()
	here := os.DirFS(".")
	script := recipeComment.ReplaceAllStringFunc(readFile(d.t, here, file), func(comment string) string {
		match := recipeComment.FindStringSubmatch(comment)
		recipe := cronSchedule.ReplaceAllString(d.block("docs/"+match[1], match[2]), "")
		recipe = strings.ReplaceAll(recipe, "/usr/local/bin/", "./")
		if team.release != "" {
			recipe = strings.ReplaceAll(recipe, " --monitor 26h", "") // Its command may lack the flag.
		}
		return envfileFlag.ReplaceAllString(recipe, "") // The variables lead through the tap.
	})
	return strings.ReplaceAll(readFile(d.t, here, "testdata/day/functions.inc")+script, "billing", team.name)
}

// waitNotice is what a command prints if a slow machine makes it wait for seconds.
var waitNotice = regexp.MustCompile(`(?m)^caddylock \w+: waiting for .*, place \d+ of .*\n`)

// checkStatedOutput waits for a script, which must print exactly the lines that its comments state.
func checkStatedOutput(p *process, script string) {
	p.t.Helper()
	err := p.wait()
	printed := waitNotice.ReplaceAllString(p.printed(), "")
	if tool, missing := strings.CutPrefix(printed, "not installed: "); missing {
		p.t.Skip("needs", tool)
	}

	var want strings.Builder
	for _, match := range outputComment.FindAllStringSubmatch(script, -1) {
		want.WriteString("(?:" + match[1] + ")\n")
	}
	if err != nil || !regexp.MustCompile(`\A`+want.String()+`\z`).MatchString(printed) {
		p.t.Errorf("the script ended with the error %v, and printed:\n%s\nwant:\n%s", err, printed, &want)
	}
}
