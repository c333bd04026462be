//go:build unix

package conformance

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/conformance/script"
)

const (
	tableFile = "RESULTS.md"
	tableHead = "# Conformance results\n\n" +
		"`go test ./test/conformance -update` writes this table of %d scenarios, and the suite fails if it is stale. " +
		"A client skips a scenario only if its language [lacks a feature](../../docs/writing-a-client.md#features-that-a-language-lacks).\n\n"
)

type cell struct{ row, client string }

// results has the cells of the scenarios that ran.
type results map[cell]string

func rowOf(s script.Scenario) string {
	return fmt.Sprintf("[%s](%s): %s", topic(s), s.File, strings.ReplaceAll(s.Title, "|", `\|`))
}

// table renders the results. Cells that did not run keep their value from the old table, so that a
// machine without some language can still check and update the rest.
func (r results) table(scenarios []script.Scenario, old string) string {
	earlier := parseTable(old)
	var text strings.Builder
	fmt.Fprintf(&text, tableHead, len(scenarios))
	fmt.Fprintf(&text, "| scenario | %s |\n|---|%s\n", strings.Join(officialClients, " | "), strings.Repeat("---|", len(officialClients)))
	for _, s := range scenarios {
		values := []string{rowOf(s)}
		for _, client := range officialClients {
			at := cell{rowOf(s), client}
			values = append(values, cmp.Or(r[at], earlier[at], "not run"))
		}
		fmt.Fprintf(&text, "| %s |\n", strings.Join(values, " | "))
	}
	return text.String()
}

func parseTable(text string) results {
	r := results{}
	var head []string
	for line := range strings.Lines(text) {
		values := strings.Split(strings.Trim(line, "| \n"), " | ")
		if values[0] == "scenario" {
			head = values
		}
		for i := 1; i < min(len(values), len(head)); i++ {
			r[cell{values[0], head[i]}] = values[i]
		}
	}
	return r
}

// check returns the first difference between the old table and the results.
func (r results) check(scenarios []script.Scenario, old string) error {
	rest := old
	for line := range strings.Lines(r.table(scenarios, old)) {
		var ok bool
		if rest, ok = strings.CutPrefix(rest, line); !ok {
			return fmt.Errorf("want the line %q", line)
		}
	}
	if rest != "" {
		return fmt.Errorf("want no %q", rest)
	}
	return nil
}

func TestStaleTableIsFound(t *testing.T) {
	a, b := script.Scenario{File: "f.txt", Title: "a | b"}, script.Scenario{File: "f.txt", Title: "b"}
	one := []script.Scenario{a}
	old := results{{rowOf(a), "go"}: "pass", {rowOf(a), "java"}: "pass"}.table(one, "")
	if err := (results{{rowOf(a), "go"}: "pass"}).check(one, old); err != nil {
		t.Errorf("without Java: %v", err)
	}
	for change, err := range map[string]error{
		"new scenario":     results{}.check([]script.Scenario{a, b}, old),
		"renamed scenario": results{}.check([]script.Scenario{b}, old),
		"removed scenario": results{}.check(nil, old),
		"added text":       results{}.check(one, old+"more\n"),
		"new skip":         results{{rowOf(a), "java"}: "lacks cancel"}.check(one, old),
		"first result":     results{{rowOf(a), "python"}: "pass"}.check(one, old),
	} {
		if err == nil {
			t.Errorf("%s: the table counts as current", change)
		}
	}
}
