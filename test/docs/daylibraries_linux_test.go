package docs

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/conformance/script"
	"github.com/caddylock/caddylock/test/languages"
	"github.com/caddylock/caddylock/test/poll"
)

// buildDrivers adds the drivers of a language to the team, or skips the test if it is not installed.
func (team *dayTeam) buildDrivers(t *testing.T, language string) {
	t.Helper()
	for line := range strings.Lines(languages.Check(t, filepath.Join(team.source, "client", language), "driver")) {
		name, command, _ := strings.Cut(strings.TrimSpace(line), "\t")
		team.drivers[name] = "'" + strings.ReplaceAll(command, "\t", "' '") + "'"
	}
}

// lastReleaseTeam unpacks the last release, and builds its command and its Go driver.
func lastReleaseTeam(t *testing.T, name string) *dayTeam {
	t.Helper()
	releases := strings.Fields(readFile(t, repository, "test/compat/releases.txt"))
	release, commit, source := releases[len(releases)-2], releases[len(releases)-1], t.TempDir()

	const build = `git -C ../.. archive "$1" | tar -C "$2" -xf -
		cd "$2"
		go build -trimpath -buildvcs=false ./client/cmd/caddylock
		go test -c -trimpath -buildvcs=false -vet=off ./test/conformance`
	if output, err := exec.Command("sh", "-ec", build, "sh", commit, source).CombinedOutput(); err != nil {
		t.Fatalf("building release %s: %v\n%s", release, err, output)
	}
	drivers := map[string]string{"go": "'" + source + "/conformance.test' go-driver"}
	return &dayTeam{name: name, source: source, release: release, drivers: drivers}
}

// driverAnswer matches all that a driver may print. A library's warning or an election's error does not.
var driverAnswer = regexp.MustCompile(`^(ready|connect\d+|\w+ (ok|entered|told|failed|timeout|cancelled))\b`)

// playLibrary plays testdata/day/library.txt to a driver.
func playLibrary(driver *process, team *dayTeam, library string) {
	t := driver.t
	const file = "testdata/day/library.txt"
	text := strings.ReplaceAll(readFile(t, os.DirFS("."), file), "~", team.name+"/"+library)
	scenarios, err := script.Parse(file, text)
	must(t, err)

	connectLibrary(driver, team.name+"/"+library)
	for _, scenario := range scenarios {
		if strings.HasSuffix(scenario.Title, "(not in release "+team.release+")") {
			continue
		}
		for _, step := range scenario.Steps {
			playStep(driver, step)
		}
	}
	for line := range strings.Lines(driver.printed()) {
		if !driverAnswer.MatchString(line) {
			t.Errorf("the library printed: %s", line)
		}
	}
}

// connectLibrary makes a client from the environment, and waits until it has reached the cluster. On a busy
// machine, the first TLS handshake of a JVM can outlast a call.
func connectLibrary(driver *process, key string) {
	driver.t.Helper()
	driver.enter("open open-env")
	driver.await("^open ok")

	attempt := 0
	must(driver.t, poll.Within(driver.t.Context(), time.Minute, func() error {
		attempt++
		id := "connect" + strconv.Itoa(attempt)
		driver.enter(id + " query key=" + key)
		if answer := driver.await("^" + id + " .*\n"); !strings.HasPrefix(answer, id+" ok") {
			return errors.New(answer)
		}
		return nil
	}))
}

func playStep(driver *process, step script.Step) {
	driver.t.Helper()
	want := strings.Join(step.Want, " ")
	if len(step.Args) == 0 && want != "" { // The verb is the ID of an earlier command.
		driver.await("^" + step.Verb + " " + want)
		return
	}

	id := cmp.Or(step.ID, strconv.Itoa(step.Line))
	driver.enter(strings.Join(append([]string{id, step.Verb}, step.Args...), " "))
	if step.ID == "" || want != "" {
		driver.await("^" + id + " " + cmp.Or(want, "ok"))
	}
}
