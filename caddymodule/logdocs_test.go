package caddymodule

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// These tests compare the log calls of the server with docs/reference/logs.md.

// eachServerFile calls do for each source file that may write to the server's log. Package command
// is excluded because it writes to the terminal.
func eachServerFile(t *testing.T, do func(path, code string)) {
	t.Helper()
	include := regexp.MustCompile(`^\.\./(caddymodule|internal|replication)/`)
	exclude := regexp.MustCompile(`/(sim|mutants|testdata|command)/|_test\.go$`)
	eachFile(t, ".go", func(path, code string) {
		if include.MatchString(path) && !exclude.MatchString(path) {
			do(path, code)
		}
	})
}

// logCall is a place in the code that logs a line. A part that is not a string literal is empty.
type logCall struct {
	position, message, event string
	// warning reports whether the level is warn or higher.
	warning bool
}

// scanServerCode returns the log calls and all string literals in the server's code.
func scanServerCode(t *testing.T) (calls []logCall, literals []string) {
	t.Helper()
	eachServerFile(t, func(path, code string) {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, code, parser.SkipObjectResolution)
		must(t, err)
		for n := range ast.Preorder(file) {
			if text := literal(n); text != "" {
				literals = append(literals, text)
			}
			if call, ok := parseLogCall(n); ok {
				call.position = fset.Position(n.Pos()).String()
				calls = append(calls, call)
			}
		}
	})
	return calls, literals
}

// parseLogCall recognizes zap calls with a literal message, and the role machine's
// note(warn, event, message, peer) with a literal event.
func parseLogCall(n ast.Node) (c logCall, ok bool) {
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return c, false
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return c, false
	}
	switch name, args := method.Sel.Name, call.Args; {
	case name == "note" && len(args) >= 3:
		c = logCall{warning: types.ExprString(args[0]) == "true", event: literal(args[1]), message: literal(args[2])}
		return c, c.event != ""
	case name == "Debug", name == "Info", name == "Warn", name == "Error":
		c = logCall{warning: name == "Warn" || name == "Error", event: eventField(call), message: literal(args[0])}
		return c, c.message != ""
	}
	return c, false
}

// eventField returns the name in an argument zap.String("event", "name") or in a spread call
// whose first argument is the name.
func eventField(call *ast.CallExpr) string {
	for _, arg := range call.Args[1:] {
		switch field, ok := arg.(*ast.CallExpr); {
		case !ok || len(field.Args) == 0:
		case literal(field.Args[0]) == "event":
			return literal(field.Args[1])
		case call.Ellipsis.IsValid():
			return literal(field.Args[0])
		}
	}
	return ""
}

// literal returns the value of a string literal, or "" for any other node.
func literal(n ast.Node) (text string) {
	if value, ok := n.(*ast.BasicLit); ok && value.Kind == token.STRING {
		text, _ = strconv.Unquote(value.Value)
	}
	return text
}

// captures returns the first group of every match of pattern.
func captures(pattern, text string) (all []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

// documentedLines returns the first two columns of the tables in docs/reference/logs.md.
func documentedLines(t *testing.T) (sentences, events []string) {
	t.Helper()
	const code = "`([^`]+)`"
	rows := regexp.MustCompile("(?m)^\\| (`.*?`) \\| (`.*?`) \\| [a-z, ]+ \\|")
	for _, row := range rows.FindAllStringSubmatch(readFile(t, "../docs/reference/logs.md"), -1) {
		sentences = append(sentences, captures(code, row[1])...)
		events = append(events, captures(code, row[2])...)
	}
	return sentences, events
}

// describes reports whether a documented sentence matches a message. One … matches any text.
func describes(sentence, message string) bool {
	prefix, suffix, shortened := strings.Cut(sentence, "…")
	return message == sentence || shortened && strings.HasPrefix(message, prefix) && strings.HasSuffix(message, suffix)
}

// isInCode reports whether a documented sentence matches one literal, or a literal that ends in
// ": " followed by another. Package peer builds its messages that way.
func isInCode(sentence string, literals []string) bool {
	return slices.ContainsFunc(literals, func(text string) bool {
		rest, isPrefix := strings.CutPrefix(sentence, text)
		return describes(sentence, text) || isPrefix && strings.HasSuffix(text, ": ") && isInCode(rest, literals)
	})
}

// Programs match the event field, so a name in testdata/log-events.txt must never be removed.
// test/compat/record adds the names of each release.
func TestLogEventNamesAreStable(t *testing.T) {
	t.Parallel()
	_, documented := documentedLines(t)
	_, literals := scanServerCode(t)
	for _, event := range strings.Fields(readFile(t, "testdata/log-events.txt")) {
		if !slices.Contains(literals, event) {
			t.Errorf("no code logs the released event %q", event)
		}
		if !slices.Contains(documented, event) {
			t.Errorf("docs/reference/logs.md lacks the event %q", event)
		}
	}
}

func TestLogLinesHaveDocumentedEvents(t *testing.T) {
	t.Parallel()
	_, documented := documentedLines(t)
	calls, _ := scanServerCode(t)
	for _, call := range calls {
		if !slices.Contains(documented, call.event) {
			t.Errorf(`%s: got event %q, want a zap.String("event", "name") that docs/reference/logs.md lists`, call.position, call.event)
		}
	}
	if len(calls) < 50 {
		t.Errorf("found %d log calls, want at least 50", len(calls))
	}
}

func TestWarningsAreDocumented(t *testing.T) {
	t.Parallel()
	sentences, _ := documentedLines(t)
	calls, _ := scanServerCode(t)
	warnings := make(map[string]bool)
	for _, call := range calls {
		if !call.warning || call.message == "" {
			continue
		}
		warnings[call.message] = true
		if !slices.ContainsFunc(sentences, func(s string) bool { return describes(s, call.message) }) {
			t.Errorf("%s: docs/reference/logs.md lacks the warning %q", call.position, call.message)
		}
	}
	if len(warnings) < 30 {
		t.Errorf("found %d warnings, want at least 30", len(warnings))
	}
}

// Some messages reach the logger through a variable, so this test accepts any string literal.
func TestDocumentedLinesAreLogged(t *testing.T) {
	t.Parallel()
	sentences, events := documentedLines(t)
	_, literals := scanServerCode(t)
	for _, text := range slices.Concat(sentences, events) {
		if !isInCode(text, literals) {
			t.Errorf("docs/reference/logs.md lists %q, which no code logs", text)
		}
	}
}

// Text from clients must not be able to control the terminal that shows the log.
func TestCaddyLoggersEscapeText(t *testing.T) {
	t.Parallel()
	loggers := 0
	eachServerFile(t, func(path, code string) {
		uses := strings.Count(code, "ctx.Logger()")
		loggers += uses
		if uses != strings.Count(code, "logline.Printable(ctx.Logger())") {
			t.Errorf("%s: got a bare ctx.Logger(), want logline.Printable(ctx.Logger())", path)
		}
	})
	if loggers < 5 {
		t.Errorf("found %d loggers, want at least 5", loggers)
	}
}

// constantsBeside returns the string values in the const block under replication/ that has member.
func constantsBeside(t *testing.T, member string) (values []string) {
	t.Helper()
	eachServerFile(t, func(path, code string) {
		if !strings.HasPrefix(path, "../replication/") {
			return
		}
		for _, block := range captures(`(?s)\nconst \((.*?)\n\)`, code) {
			if found := captures(`= "([^"]*)"`, block); slices.Contains(found, member) {
				values = append(values, found...)
			}
		}
	})
	return values
}

func TestDenialReasonsAreDocumented(t *testing.T) {
	t.Parallel()
	reasons := constantsBeside(t, "no-right")
	if len(reasons) < 5 {
		t.Fatalf("found %d denial reasons, want at least 5", len(reasons))
	}
	for _, path := range []string{"../docs/reference/access-rules.md", "../internal/adminapi/access.go", "../client/cmd/operator/denials.go", "statuspage/page/denials.js"} {
		text := readFile(t, path)
		for _, reason := range reasons {
			if !strings.Contains(text, reason) {
				t.Errorf("%s does not explain the denial reason %s", path, reason)
			}
		}
	}
}

func TestAuditEventsAreDocumented(t *testing.T) {
	t.Parallel()
	events := constantsBeside(t, "taken-over")
	if len(events) < 10 {
		t.Errorf("found %d audit events, want at least 10", len(events))
	}
	page := readFile(t, "../docs/operate/audit.md")
	for _, event := range events {
		if !strings.Contains(page, "`"+event+"`") {
			t.Errorf("docs/operate/audit.md does not explain the event %s", event)
		}
	}
}
