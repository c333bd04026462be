package setup

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// clientBlock is the text of cluster.caddyfile, split around one client's block. The commands edit lines,
// so the operator's comments and layout stay. Caddy's parser would link Caddy into caddylock.
type clientBlock struct {
	before, after []string
	// lines begins with "client NAME {" and ends with "}".
	lines []string
}

func (b *clientBlock) settings() string {
	return strings.Join(slices.Concat(b.before, b.lines, b.after), "")
}

// findClient finds a client's block. It fails unless it is certain where the block ends.
func findClient(settings, name string) (*clientBlock, error) {
	lines := slices.Collect(strings.Lines(settings))
	var starts []int
	var names []string
	for i, line := range lines {
		words := wordsOf(line)
		if len(words) < 2 || words[0] != "client" {
			continue
		}
		found := unquote(words[1])
		names = append(names, found)
		if found == name {
			starts = append(starts, i)
		}
	}

	switch {
	case len(starts) == 0:
		return nil, cli.UsageErrorf("%s has no team %s; it has %s", settingsFile, name, cmp.Or(strings.Join(names, ", "), "none"))
	case len(starts) > 1:
		return nil, fmt.Errorf("%s has the team %s twice; merge the blocks", settingsFile, name)
	}

	// A client's block contains no other, so the next brace must close it.
	start := starts[0]
	last := start + 1 + slices.IndexFunc(lines[start+1:], hasBrace)
	opens := slices.Equal(wordsOf(lines[start])[2:], []string{"{"})
	closes := slices.Equal(wordsOf(lines[last]), []string{"}"})
	if !opens || !closes {
		return nil, fmt.Errorf("cannot tell where the block in line %d of %s ends; give 'client %s {' and its '}' a line each", start+1, settingsFile, name)
	}
	return &clientBlock{before: lines[:start], lines: slices.Clone(lines[start : last+1]), after: lines[last+1:]}, nil
}

// wordOrComment matches the tokens of a Caddyfile's line.
var wordOrComment = regexp.MustCompile(`#.*|"(\\.|[^"\\])*"|` + "`[^`]*`" + `|\S+`)

// wordsOf splits a line. Words keep their quotes.
func wordsOf(line string) []string {
	return slices.DeleteFunc(wordOrComment.FindAllString(line, -1), func(word string) bool { return word[0] == '#' })
}

func unquote(word string) string { return strings.Trim(word, "\"`") }

func hasBrace(line string) bool {
	return slices.ContainsFunc(wordsOf(line), func(word string) bool { return word == "{" || word == "}" })
}

// isOption returns a function that reports whether a line sets the option.
func isOption(name string) func(line string) bool {
	return func(line string) bool {
		words := wordsOf(line)
		return len(words) > 0 && strings.EqualFold(unquote(words[0]), name)
	}
}
