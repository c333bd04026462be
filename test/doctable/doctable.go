// Package doctable keeps a table of the manual equal to the code that it describes. The table stands
// between two marks in its page:
//
//	<!-- generated: problems -->
//	<!-- end -->
//
// A test builds the rows and calls [Check]. A go:generate line runs that test with -write-tables.
package doctable

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var write = flag.Bool("write-tables", false, "write the generated tables into the manual")

const (
	startPrefix = "<!-- generated: "
	endMark     = "<!-- end -->"
)

// Check fails the test if the named table in the file page differs from rows. With -write-tables, it
// updates the page instead, so calls for one page must not run in parallel. The first row is the
// header, and cells are Markdown.
func Check(t testing.TB, page, name string, rows [][]string) {
	t.Helper()
	got, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	want, err := replace(string(got), name, rows)
	switch {
	case err != nil:
		t.Fatalf("%s: %v", page, err)
	case string(got) == want:
	case *write:
		if err := os.WriteFile(page, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s: the table %q is out of date; run go generate in this package", page, name)
	}
}

// replace returns text with rows between the marks of the named table.
func replace(text, name string, rows [][]string) (string, error) {
	startMark := startPrefix + name + " -->"
	before, rest, _ := strings.Cut(text, startMark)
	old, after, found := strings.Cut(rest, endMark)
	if !found || strings.Contains(old, startPrefix) {
		return "", fmt.Errorf("found no %s with an %s of its own", startMark, endMark)
	}
	return before + startMark + "\n\n" + format(rows) + "\n" + endMark + after, nil
}

func format(rows [][]string) string {
	escape := strings.NewReplacer("|", `\|`, "\n", " ")
	var table strings.Builder
	for i, row := range rows {
		for _, cell := range row {
			table.WriteString("| " + escape.Replace(cell) + " ")
		}
		table.WriteString("|\n")
		if i == 0 {
			table.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return table.String()
}
