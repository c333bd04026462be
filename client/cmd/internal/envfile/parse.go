package envfile

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	prefix = "LOCK_"
	// blanks includes the invisible characters that come with text from a chat or an editor.
	blanks = " \t\x1a\u00a0\u200b\u202f\ufeff"
)

var (
	// assignment matches a line of a shell, systemd, Docker, cmd or PowerShell.
	assignment = regexp.MustCompile(`(?i)^(?:export\s+|set\s+|\$env:)?([a-z_][\w.-]*)[` + blanks + `]*=(.*)$`)
	// joined matches the start of a second assignment in a value.
	joined = regexp.MustCompile(prefix + `[A-Z_]+\s*=`)
	// comment matches the comment after a value without quotes. A # within a word is text.
	comment = regexp.MustCompile(`\s#.*`)

	lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	quotes   = map[string]string{`"`: `"`, `'`: `'`, "“": "”", "‘": "’"}
)

// parse returns the LOCK_ variables in a file. As in a shell, the last assignment counts.
func parse(file []byte) (map[string]string, error) {
	text, _, err := transform.String(unicode.BOMOverride(encoding.Nop.NewDecoder()), string(file))
	if err != nil || strings.Contains(text, "\x00") {
		return nil, errors.New("it is not text; save it as UTF-8")
	}

	values := make(map[string]string)
	lines := strings.Split(lineEnds.Replace(text), "\n")
	for i := 0; i < len(lines); i++ {
		line := strings.Trim(lines[i], blanks)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		match := assignment.FindStringSubmatch(line)
		if match == nil {
			return nil, fmt.Errorf("line %d is not NAME=value; keep each variable on one line, and put # before other text", i+1)
		}

		name := strings.ToUpper(match[1])
		if !strings.HasPrefix(name, prefix) {
			i += continuedLines(match[2], lines[i+1:])
			continue
		}
		values[name], err = parseValue(match[2])
		if err != nil {
			return nil, fmt.Errorf("line %d %w", i+1, err)
		}
	}

	if len(values) == 0 {
		return nil, errors.New("it sets no variable such as LOCK_ADDR")
	}
	return values, nil
}

// parseValue removes quotes and a comment. Backslashes stay, because Windows has them in paths.
func parseValue(text string) (string, error) {
	value := comment.ReplaceAllString(text, "")
	if rest, closing := cutOpeningQuote(text); closing != "" {
		inside, after, closed := strings.Cut(rest, closing)
		if !closed {
			return "", errors.New("lacks a closing quote")
		}
		if after = strings.TrimLeft(after, blanks+";"); after != "" && after[0] != '#' {
			return "", errors.New("has text after the closing quote")
		}
		value = inside
	}

	if joined.MatchString(value) { // An error about the first variable would print the second.
		return "", errors.New("sets several variables; give each its own line")
	}
	return strings.Trim(value, blanks), nil
}

// cutOpeningQuote returns the text after an opening quote, and the quote that closes it, or "".
func cutOpeningQuote(text string) (rest, closing string) {
	for opening, closing := range quotes {
		if rest, ok := strings.CutPrefix(strings.TrimLeft(text, blanks), opening); ok {
			return rest, closing
		}
	}
	return text, ""
}

// continuedLines counts the following lines that belong to the quoted value of another program, such as a
// private key. It never counts a LOCK_ variable, so a missing quote cannot hide one.
func continuedLines(value string, following []string) int {
	rest, closing := cutOpeningQuote(value)
	if closing == "" || strings.Contains(rest, closing) {
		return 0
	}
	for i, line := range following {
		if joined.MatchString(line) {
			break
		}
		if strings.Contains(line, closing) {
			return i + 1
		}
	}
	return 0
}
