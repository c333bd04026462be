//go:build unix

package conformance

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/conformance/godriver"
	"github.com/caddylock/caddylock/test/conformance/script"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/languages"
	"github.com/caddylock/caddylock/test/leaks"
	"github.com/caddylock/caddylock/test/replicas"
)

var (
	customDriver   = flag.String("driver", "", "shell `command` of a driver to test instead of the official clients")
	showTranscript = flag.Bool("transcript", false, "with -v, print the transcripts of passing scenarios too")
	overlap        = flag.Int("overlap", 12, "`number` of scenarios that each client plays at once")
	fresh          = flag.Bool("fresh", effort.Of(false, true), "start a new process for each scenario, as with -driver")
	patience       = flag.Duration("patience", 30*time.Second, "longest wait of a step")
)

// Each name in officialClients begins with its directory under client.
var officialClients = []string{"go", "python", "python-asyncio", "typescript", "java"}

// goDriver is the test binary itself, so it needs no build, and Go's test cache knows its sources.
var goDriver = []string{os.Args[0], "go-driver"}

func TestMain(m *testing.M) {
	if slices.Equal(os.Args, goDriver) {
		godriver.Main()
		return
	}
	leaks.Main(m)
}

func TestScenarios(t *testing.T) {
	s := &suite{scenarios: loadScenarios(t)}
	if *customDriver != "" {
		t.Run("custom", func(t *testing.T) { s.playAll(t, "custom", []string{"sh", "-c", *customDriver}) })
		return
	}
	var clients sync.WaitGroup
	for _, name := range officialClients {
		clients.Go(func() { t.Run(name, func(t *testing.T) { s.playAll(t, name, s.build(t, name)) }) })
	}
	clients.Wait()
}

// suite runs its subtests from goroutines. Scenarios mostly wait, and t.Parallel would run only as
// many as there are processors.
type suite struct {
	scenarios []script.Scenario
	// building keeps two builds out of one directory.
	building sync.Mutex
}

// build returns the command of a client's driver.
func (s *suite) build(t *testing.T, client string) []string {
	if client == "go" {
		return goDriver
	}
	if !*fresh {
		effort.SkipIfQuick(t)
	}
	s.building.Lock()
	defer s.building.Unlock()
	language, _, _ := strings.Cut(client, "-")
	command, err := replicas.Command(languages.Check(t, "../../client/"+language, "driver"), client)
	if err != nil {
		t.Fatal(err)
	}
	return command
}

func (s *suite) playAll(t *testing.T, client string, command []string) {
	drivers := &Drivers{Command: command, Reuse: !*fresh && *customDriver == ""}
	// A driver that cannot start would fail every scenario, and slowly.
	start := script.Scenario{File: "start", Steps: []step{{Line: 1, Text: "exit", Verb: "exit"}}}
	if transcript, err := Play(t, start, drivers, *patience); err != nil {
		t.Fatalf("%q does not start and exit: %v\n\n%s", command, err, transcript)
	}
	var plays sync.WaitGroup
	atOnce := *overlap
	if drivers.Reuse {
		atOnce = effort.Of(1, atOnce) // The basics take less time than the start of further drivers.
	}
	slots := make(chan struct{}, max(atOnce, 1))
	for _, scenario := range s.scenarios {
		slots <- struct{}{}
		plays.Go(func() {
			defer func() { <-slots }()
			t.Run(topic(scenario)+"/"+scenario.Title, func(t *testing.T) { s.play(t, client, drivers, scenario) })
		})
	}
	plays.Wait()
	if err := drivers.Close(*patience); err != nil {
		t.Errorf("after the last scenario: %v\nRun with -fresh to find the scenario.", err)
	}
}

func (s *suite) play(t *testing.T, client string, drivers *Drivers, scenario script.Scenario) {
	if drivers.Reuse && topic(scenario) != "basics" {
		effort.SkipUnlessFull(t, "is one of hundreds of scenarios that run in real time")
	}
	transcript, err := Play(t, scenario, drivers, *patience)
	if lacks, ok := errors.AsType[LacksError](err); ok && mayLack(client, lacks) {
		t.Skip("the driver", lacks)
	}
	if err != nil {
		t.Fatalf("\n%v\n\n%s", err, transcript)
	}
	if *showTranscript {
		t.Logf("\n%s", transcript)
	}
}

// mayLack reports whether a client may skip the scenarios of a feature. Go runs no code at an exit.
func mayLack(client string, feature LacksError) bool {
	return client == "custom" || client == "go" && feature == "exit-release"
}

func topic(s script.Scenario) string { return strings.TrimSuffix(filepath.Base(s.File), ".txt") }

func loadScenarios(t *testing.T) (all []script.Scenario) {
	files, _ := filepath.Glob("scenarios/*.txt")
	for _, file := range files {
		scenarios, err := script.Parse(file, readFile(t, file))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, scenarios...)
	}
	if all == nil {
		t.Fatal("found no scenarios")
	}
	return all
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
