package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// text is a table in Markdown that can be read as it is, too.
type text struct{ out *tabwriter.Writer }

func newText(out io.Writer, title string, heads ...string) *text {
	fmt.Fprintf(out, "\n%s:\n\n", title)
	t := &text{tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)}
	t.row(heads...)
	line := make([]string, len(heads))
	for i := range line {
		line[i] = "---"
	}
	t.row(line...)
	return t
}

func (t *text) row(cells ...string) {
	fmt.Fprintf(t.out, "| %s\t|\n", strings.Join(cells, "\t| "))
}

// end writes the table.
func (t *text) end() { _ = t.out.Flush() }
