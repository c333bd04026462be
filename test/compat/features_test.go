package compat

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// features is a set of lines that each name one thing that users can depend on. The lines are
// compared with recorded files, so their wording must not change.
type features map[string]bool

func (f features) add(format string, args ...any) { f[fmt.Sprintf(format, args...)] = true }

func (f features) missing(list []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(line string) bool { return f[line] })
}

// addJSON adds the fields of a JSON document with their types. It skips null fields, which a later
// probe may find set.
func (f features) addJSON(t *testing.T, from, text string) {
	t.Helper()
	var value any
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%s returned %q: %v", from, text, err)
	}
	f.add("%s", from)
	route, _, _ := strings.Cut(from, "?")
	f.addFields(route+" ", value)
}

func (f features) addFields(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			f.addFields(path+"."+name, field)
		}
	case []any:
		for _, one := range value {
			f.addFields(path+"[]", one)
		}
	case string:
		f.add("%s string", path)
	case float64:
		f.add("%s number", path)
	case bool:
		f.add("%s boolean", path)
	}
}

var (
	helpCommand  = regexp.MustCompile(`^  ([a-z-]+) +[A-Z]`)
	helpFlag     = regexp.MustCompile(`^ +(?:-(\w), )?--([a-z-]+)( \S+)?(?:  |$)`)
	helpExitCode = regexp.MustCompile(`^  ([0-9+n]+) +[a-z]`)
	helpTopic    = regexp.MustCompile(`(?m)^  caddylock help ([a-z-]+) `)
	helpVariable = regexp.MustCompile(`\bLOCK_[A-Z_]+\b`)
)

// addHelp adds the flags, exit codes and variables in the help of a command and its subcommands. That
// includes the topics to which the help refers.
func (f features) addHelp(run func(args ...string) string, command ...string) {
	text := run(append(command, "--help")...)
	for _, topic := range helpTopic.FindAllStringSubmatch(text, -1) {
		text += run(command[0], "help", topic[1])
	}
	name := strings.Join(command, " ")
	for line := range strings.Lines(text) {
		if flag := helpFlag.FindStringSubmatch(line); flag != nil {
			value := ""
			if flag[3] != "" {
				value = " VALUE"
			}
			f.add("%s --%s%s", name, flag[2], value)
			if flag[1] != "" {
				f.add("%s -%s", name, flag[1])
			}
		}
		if code := helpExitCode.FindStringSubmatch(line); code != nil {
			f.add("%s exit code %s", name, code[1])
		}
		for _, variable := range helpVariable.FindAllString(line, -1) {
			f.add("%s environment %s", name, variable)
		}
		if sub := helpCommand.FindStringSubmatch(line); sub != nil && len(command) == 1 && sub[1] != "help" {
			f.addHelp(run, append(command, sub[1])...)
		}
	}
}

var (
	metricSample = regexp.MustCompile(`^(caddy_lock_\w+)(?:\{(.*)\})? `)
	metricType   = regexp.MustCompile(`^# TYPE (caddy_lock_\w+ \w+)`)
	metricLabel  = regexp.MustCompile(`(\w+)="([^"]*)"`)
)

// addMetrics adds the metrics with their types and labels. It masks addresses and versions, which vary.
func (f features) addMetrics(text string) {
	for line := range strings.Lines(text) {
		if kind := metricType.FindStringSubmatch(line); kind != nil {
			f.add("metric %s", kind[1])
		}
		sample := metricSample.FindStringSubmatch(line)
		if sample == nil {
			continue
		}
		for _, label := range metricLabel.FindAllStringSubmatch(sample[2], -1) {
			if strings.Contains(label[2], ":") {
				label[2] = "ADDRESS"
			}
			if label[1] == "version" {
				label[2] = "VERSION"
			}
			f.add("metric %s{%s=%q}", sample[1], label[1], label[2])
		}
	}
}

// offeredFeatures is the record of the features. Each release replaces it.
const offeredFeatures = "testdata/all/offered.txt"

// The script test/compat/record sets this flag, and names the program in CADDYLOCK_BINARY.
var record = flag.String("compat.record", "", "record into this directory of testdata instead of checking")

func TestProcessKeepsRecordedFeatures(t *testing.T) {
	effort.SkipUnlessFull(t, "uses every command and route, one after the other")
	t.Parallel()
	p := probe(t)
	p.events()
	p.quorum()
	p.httpLocks()
	p.insights()
	p.pools()
	p.reservations()
	p.jobs()
	p.fleet()
	p.initFiles()
	if *record != "" {
		// A node reports an idle time only if its start was slow, or if a kill came at the right moment.
		maps.DeleteFunc(p.found, func(line string, _ bool) bool { return strings.Contains(line, " .idle[]") })
		text := strings.Join(slices.Sorted(maps.Keys(p.found)), "\n") + "\n"
		writeFile(t, offeredFeatures, text)
		return
	}

	want := strings.Split(strings.TrimSuffix(readFile(t, offeredFeatures), "\n"), "\n")
	// Some fields appear only after a while. The loop below reports those that never do.
	_ = poll.Within(t.Context(), poll.Timeout, func() error {
		if len(p.found.missing(want)) == 0 {
			return nil
		}
		p.readOnlyRoutes()
		p.events()
		return errors.New("features are missing")
	})
	for _, line := range p.found.missing(want) {
		t.Errorf("missing feature: %s", line)
	}
}
