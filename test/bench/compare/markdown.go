package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// markdownTable prints a Markdown table with aligned columns.
type markdownTable struct{ out *tabwriter.Writer }

func newMarkdownTable(out io.Writer, title string, headers ...string) *markdownTable {
	_, _ = fmt.Fprintf(out, "\n%s:\n\n", title)
	t := &markdownTable{tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)}
	t.row(headers...)
	t.row(slices.Repeat([]string{"---"}, len(headers))...)
	return t
}

func (t *markdownTable) row(cells ...string) {
	fmt.Fprintf(t.out, "| %s\t|\n", strings.Join(cells, "\t| "))
}

// end writes the table.
func (t *markdownTable) end() { _ = t.out.Flush() }
