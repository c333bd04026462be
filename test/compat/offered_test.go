package compat

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// offers are lines that each name one thing that users can use.
type offers map[string]bool

func (o offers) add(format string, args ...any) { o[fmt.Sprintf(format, args...)] = true }

func (o offers) missing(list []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(line string) bool { return o[line] })
}

// answer adds the fields of a JSON answer, with their types. What is null may be there later.
func (o offers) answer(t *testing.T, from, text string) {
	t.Helper()
	var value any
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%s answers %q: %v", from, text, err)
	}
	o.add("%s", from)
	route, _, _ := strings.Cut(from, "?")
	o.fields(route+" ", value)
}

func (o offers) fields(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			o.fields(path+"."+name, field)
		}
	case []any:
		for _, one := range value {
			o.fields(path+"[]", one)
		}
	case string:
		o.add("%s string", path)
	case float64:
		o.add("%s number", path)
	case bool:
		o.add("%s boolean", path)
	}
}

var (
	helpCommand  = regexp.MustCompile(`^  ([a-z-]+) +[A-Z]`)
	helpFlag     = regexp.MustCompile(`^ +(?:-(\w), )?--([a-z-]+)( \S+)?(?:  |$)`)
	helpExitCode = regexp.MustCompile(`^  ([0-9+n]+) +[a-z]`)
	helpVariable = regexp.MustCompile(`\bLOCK_[A-Z_]+\b`)
)

// help adds what the help of a command names, and that of the commands below it.
func (o offers) help(run func(args ...string) string, command ...string) {
	text := run(append(command, "--help")...)
	name := strings.Join(command, " ")
	for line := range strings.Lines(text) {
		if flag := helpFlag.FindStringSubmatch(line); flag != nil {
			value := ""
			if flag[3] != "" {
				value = " VALUE"
			}
			o.add("%s --%s%s", name, flag[2], value)
			if flag[1] != "" {
				o.add("%s -%s", name, flag[1])
			}
		}
		if code := helpExitCode.FindStringSubmatch(line); code != nil {
			o.add("%s exit code %s", name, code[1])
		}
		for _, variable := range helpVariable.FindAllString(line, -1) {
			o.add("%s environment %s", name, variable)
		}
		if sub := helpCommand.FindStringSubmatch(line); sub != nil && len(command) == 1 && sub[1] != "help" {
			o.help(run, append(command, sub[1])...)
		}
	}
}

var (
	metricSample = regexp.MustCompile(`^(caddy_lock_\w+)(?:\{(.*)\})? `)
	metricType   = regexp.MustCompile(`^# TYPE (caddy_lock_\w+ \w+)`)
	metricLabel  = regexp.MustCompile(`(\w+)="([^"]*)"`)
)

// metrics adds the metrics, their types and their labels. Addresses are not the same twice.
func (o offers) metrics(text string) {
	for line := range strings.Lines(text) {
		if kind := metricType.FindStringSubmatch(line); kind != nil {
			o.add("metric %s", kind[1])
		}
		sample := metricSample.FindStringSubmatch(line)
		if sample == nil {
			continue
		}
		for _, label := range metricLabel.FindAllStringSubmatch(sample[2], -1) {
			if strings.Contains(label[2], ":") {
				label[2] = "ADDRESS"
			}
			o.add("metric %s{%s=%q}", sample[1], label[1], label[2])
		}
	}
}

// record, in go test ./test/compat -run Offered -args -compat.record FOLDER, writes
// offered.txt into a folder of testdata. CADDYLOCK_BINARY names the program to use.
var record = flag.String("compat.record", "", "the folder of testdata that is written anew")

func TestProcessOffersAllThatItDid(t *testing.T) {
	u := use(t)
	u.watch()
	if *record != "" {
		text := strings.Join(slices.Sorted(maps.Keys(u.found)), "\n") + "\n"
		if err := os.WriteFile(filepath.Join("testdata", *record, "offered.txt"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	lists, err := filepath.Glob("testdata/*/offered.txt")
	if err != nil || len(lists) == 0 {
		t.Fatal("there are no lists", err)
	}
	for _, list := range lists {
		text, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		want := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
		for end := time.Now().Add(clustertest.Patience / 4); len(u.found.missing(want)) > 0 && time.Now().Before(end); {
			u.look()
			u.watch()
		}
		for _, line := range u.found.missing(want) {
			t.Errorf("%s: programs use what is not there: %s", filepath.Dir(list), line)
		}
	}
}
