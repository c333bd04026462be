package helptext

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// Width is the number of columns that the help fills.
const Width = 80

var (
	// firstColumn matches a table's row up to its description.
	firstColumn = regexp.MustCompile(`^ +\S.*?  +`)
	// shellWord matches a word of a command, with its quoted parts.
	shellWord = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|\S)+`)
)

// wrap fits text into [Width]. It fills prose anew. An indented line is a table's row or a command, and
// changes only if it is too long.
func wrap(text string) string {
	var lines, prose []string
	endProse := func() {
		if len(prose) > 0 {
			lines = append(lines, fill("", prose, "", ""))
		}
		prose = nil
	}

	for line := range strings.SplitSeq(strings.ReplaceAll(text, "\t", "  "), "\n") {
		if line != "" && line[0] != ' ' {
			prose = append(prose, strings.Fields(line)...)
			continue
		}
		endProse()
		lines = append(lines, wrapIndented(line))
	}
	endProse()
	return strings.Join(lines, "\n")
}

func wrapIndented(line string) string {
	if columns(line) <= Width {
		return line
	}
	if start := firstColumn.FindString(line); start != "" {
		return fill(start, strings.Fields(line[len(start):]), "", strings.Repeat(" ", columns(start)))
	}
	if strings.HasPrefix(line, "  caddylock ") && !strings.Contains(line, " #") {
		return fill("  ", shellWord.FindAllString(line, -1), ` \`, "    ")
	}
	return line // A line of a crontab, for example, cannot be continued.
}

// fill appends words to start. It ends each full line with mark, and begins the next with indent.
func fill(start string, words []string, mark, indent string) string {
	var full strings.Builder
	line := start
	for i, word := range words {
		switch {
		case i == 0:
			line += word
		case columns(line+" "+word+mark) <= Width:
			line += " " + word
		default:
			full.WriteString(line + mark + "\n")
			line = indent + word
		}
	}
	return full.String() + line
}

func columns(text string) int { return utf8.RuneCountInString(text) }
