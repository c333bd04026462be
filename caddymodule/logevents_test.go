package caddymodule

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestEventsOfLogLinesKeepTheirNames: programs match the field event, so what is once in
// testdata/log-events.txt stays there. test/compat/record adds the names of a release.
func TestEventsOfLogLinesKeepTheirNames(t *testing.T) {
	t.Parallel()
	list, err := os.ReadFile("testdata/log-events.txt")
	if err != nil {
		t.Fatal(err)
	}
	explained, inCode := explainedEvents(t), textsInCode(t)
	for _, event := range strings.Fields(string(list)) {
		if !inCode[event] {
			t.Errorf("no line is logged with the event %q: programs wait for it", event)
		}
		if !slices.Contains(explained, event) {
			t.Errorf("the table of log lines in docs/logs.md lacks the event %q", event)
		}
	}
}

// explainedEvents are those in the table of log lines.
func explainedEvents(t *testing.T) (events []string) {
	t.Helper()
	manual, err := os.ReadFile("../docs/logs.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range explainedLines.FindAllSubmatch(manual, -1) {
		events = append(events, quoted(line[2])...)
	}
	return events
}

// textsInCode returns all texts in the code that logs.
func textsInCode(t *testing.T) map[string]bool {
	texts := make(map[string]bool)
	inspectLogging(t, func(_ *token.FileSet, n ast.Node) {
		if text, is := literal(n); is {
			texts[text] = true
		}
	})
	return texts
}

func TestEveryLogLineHasAnEvent(t *testing.T) {
	t.Parallel()
	explained, lines := explainedEvents(t), 0
	inspectLogging(t, func(places *token.FileSet, n ast.Node) {
		call, is := n.(*ast.CallExpr)
		if !is {
			return
		}
		if event, is := eventOf(call); is {
			lines++
			if !slices.Contains(explained, event) {
				t.Errorf(`%s: give the line a field, zap.String("event", "a-short-name"), and write that name into the table of log lines in docs/logs.md; the event is %q`,
					places.Position(call.Pos()), event)
			}
		}
	})
	if lines < 50 {
		t.Errorf("only %d log lines were found in the code", lines)
	}
}

// eventOf returns the event of a call that logs a line, or that tells the machine to; ""
// if it has none.
func eventOf(call *ast.CallExpr) (event string, logs bool) {
	method, is := call.Fun.(*ast.SelectorExpr)
	if !is || len(call.Args) == 0 {
		return "", false
	}
	switch method.Sel.Name {
	case "note":
		event, is = literal(call.Args[1])
		return event, is
	case "Debug", "Info", "Warn", "Error":
	default:
		return "", false
	}
	if _, logs = literal(call.Args[0]); !logs {
		return "", false
	}
	for _, arg := range call.Args[1:] {
		field, is := arg.(*ast.CallExpr)
		if !is || len(field.Args) == 0 {
			continue
		}
		if name, is := literal(field.Args[0]); is && name == "event" {
			event, _ = literal(field.Args[1])
		} else if is && call.Ellipsis.IsValid() {
			event = name // event("name")...
		}
	}
	return event, true
}

func literal(n ast.Node) (text string, is bool) {
	value, is := n.(*ast.BasicLit)
	if !is || value.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(value.Value)
	return text, err == nil
}

// inspectLogging visits all code that logs.
func inspectLogging(t *testing.T, visit func(places *token.FileSet, n ast.Node)) {
	t.Helper()
	for _, folder := range loggingFolders {
		files, err := filepath.Glob(filepath.Join(folder, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("there is no code in %s (%v)", folder, err)
		}
		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			places := token.NewFileSet()
			file, err := parser.ParseFile(places, name, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(file, func(n ast.Node) bool {
				visit(places, n)
				return true
			})
		}
	}
}
