package operator

import (
	"cmp"
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"
)

const (
	columnGap = 2
	// minColumnWidth is the width below which shrink does not narrow a column.
	minColumnWidth = 8
)

// cell is a table cell. Its text must be printable.
type cell struct {
	text   string
	colour colour
	// name, if set, replaces text in a table that is too wide. Its beginning matters most.
	name string
}

func cells(texts ...string) []cell {
	row := make([]cell, len(texts))
	for i, text := range texts {
		row[i].text = text
	}
	return row
}

// table formats rows in columns. The first row is the header. If the terminal is too narrow, it
// drops empty columns and the addresses of named clients, and then shortens the widest columns.
func (s *screen) table(rows ...[]cell) string {
	widths := columnWidths(rows)
	if !s.fits(rows) {
		rows = withoutEmptyColumns(rows)
		keepOnlyNames(rows)
		widths = columnWidths(rows)
		shrink(widths, s.width)
		shortenColumns(rows, widths)
	}
	var text strings.Builder
	for i, row := range rows {
		var line strings.Builder
		used := 0
		for column, c := range row {
			width := widths[column]
			if s.width > 0 {
				width = min(width, s.width-used)
			}
			if width <= 0 {
				break
			}
			if i == 0 {
				c.colour = strong
			}
			line.WriteString(s.paint(c.colour, runewidth.Truncate(c.text, width, ellipsis)))
			line.WriteString(strings.Repeat(" ", max(0, width-runewidth.StringWidth(c.text))+columnGap))
			used += width + columnGap
		}
		text.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
	return text.String()
}

// fits reports whether a table needs no shortening.
func (s *screen) fits(rows [][]cell) bool {
	return s.width <= 0 || total(columnWidths(rows)) <= s.width
}

// withoutColumn drops the column with the given header.
func withoutColumn(rows [][]cell, header string) [][]cell {
	column := slices.Index(rows[0], cell{text: header})
	for i := range rows {
		rows[i] = slices.Delete(rows[i], column, column+1)
	}
	return rows
}

func columnWidths(rows [][]cell) []int {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for column, c := range row {
			widths[column] = max(widths[column], runewidth.StringWidth(c.text))
		}
	}
	return widths
}

// withoutEmptyColumns drops the columns that have only a header.
func withoutEmptyColumns(rows [][]cell) [][]cell {
	isFilled := make([]bool, len(rows[0]))
	for _, row := range rows[1:] {
		for column, c := range row {
			isFilled[column] = isFilled[column] || c.text != ""
		}
	}
	filled := make([][]cell, len(rows))
	for i, row := range rows {
		for column, c := range row {
			if isFilled[column] {
				filled[i] = append(filled[i], c)
			}
		}
	}
	return filled
}

// keepOnlyNames replaces the text of each cell that has a name.
func keepOnlyNames(rows [][]cell) {
	for _, row := range rows {
		for column, c := range row {
			row[column].text = cmp.Or(c.name, c.text)
		}
	}
}

func total(widths []int) int {
	sum := columnGap * (len(widths) - 1)
	for _, w := range widths {
		sum += w
	}
	return sum
}

// shrink narrows the widest columns until the table fits or all are at the minimum. The first
// column identifies the row, so it keeps twice the width of the others.
func shrink(widths []int, width int) {
	for excess := total(widths) - width; excess > 0; excess-- {
		widest, maxWidth := -1, 0
		for column, w := range widths {
			if column == 0 {
				w /= 2
			}
			if widths[column] > minColumnWidth && w > maxWidth {
				widest, maxWidth = column, w
			}
		}
		if widest < 0 {
			return
		}
		widths[widest]--
	}
}

// shortenColumns fits the cells below the header to widths.
func shortenColumns(rows [][]cell, widths []int) {
	for column, width := range widths {
		texts := make([]string, len(rows)-1)
		head := width / 3
		for i, row := range rows[1:] {
			texts[i] = row[column].text
			if row[column].name != "" {
				head = width - 1
			}
		}
		for i, text := range shortenDistinct(texts, width, head) {
			rows[i+1][column].text = text
		}
	}
}
