package caddymodule

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// loggingFolders are those whose code logs.
var loggingFolders = []string{".", "api", "statuspage", "../replication", "../replication/role", "../replication/peer", "../replication/logline"}

// explainedLines are the rows of the manual about log lines: what they say, and their events.
var explainedLines = regexp.MustCompile("(?m)^\\| (`.*?`) \\| (`.*?`) \\| [a-z, ]+ \\|")

// quoted returns what stands between backquotes.
func quoted(text []byte) (all []string) {
	for _, one := range regexp.MustCompile("`[^`]+`").FindAllString(string(text), -1) {
		all = append(all, strings.Trim(one, "`"))
	}
	return all
}

// warnings returns what the code logs as a warning or worse, with the place of each.
func warnings(t *testing.T) map[string]string {
	t.Helper()
	found := make(map[string]string)
	inspectLogging(t, func(places *token.FileSet, n ast.Node) {
		if call, is := n.(*ast.CallExpr); is {
			if line, is := warningOf(call); is {
				found[line] = places.Position(call.Pos()).String()
			}
		}
	})
	return found
}

// warningOf returns the line that a call logs as a warning or worse, or tells the machine to.
func warningOf(call *ast.CallExpr) (line string, is bool) {
	method, is := call.Fun.(*ast.SelectorExpr)
	if !is || len(call.Args) < 2 {
		return "", false
	}
	switch method.Sel.Name {
	case "Warn", "Error":
		return literal(call.Args[0])
	case "note":
		if warns, is := call.Args[0].(*ast.Ident); is && warns.Name == "true" {
			return literal(call.Args[2])
		}
	}
	return "", false
}

func TestEveryWarningIsExplained(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../docs/logs.md")
	if err != nil {
		t.Fatal(err)
	}
	var explained []string
	for _, line := range explainedLines.FindAllSubmatch(manual, -1) {
		explained = append(explained, quoted(line[1])...)
	}
	found := warnings(t)
	for line, place := range found {
		if !isExplained(line, explained) {
			t.Errorf("%s: docs/logs.md does not say what to do about %q", place, line)
		}
	}
	if len(found) < 30 {
		t.Errorf("only %d warnings were found in the code", len(found))
	}
}

// isExplained looks for a line whose beginning or end may be left out in the manual.
func isExplained(line string, explained []string) bool {
	for _, one := range explained {
		begin, rest, cut := strings.Cut(one, "…")
		if line == one || cut && strings.HasPrefix(line, begin) && strings.HasSuffix(line, rest) {
			return true
		}
	}
	return false
}

// What others have named must not steer the terminal of who reads the log.
func TestTheLoggersOfCaddyAreOnlyUsedForPrintableText(t *testing.T) {
	t.Parallel()
	loggers := 0
	for _, folder := range loggingFolders {
		files, err := filepath.Glob(filepath.Join(folder, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range files {
			code, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			all, printable := strings.Count(string(code), "ctx.Logger()"), strings.Count(string(code), "logline.Printable(ctx.Logger())")
			if loggers += all; all != printable && !strings.HasSuffix(name, "_test.go") {
				t.Errorf("%s: write logline.Printable(ctx.Logger())", name)
			}
		}
	}
	if loggers < 5 {
		t.Errorf("only %d loggers were found in the code", loggers)
	}
}

// Other programs match the reasons, and people look them up.
func TestEveryReasonOfADenialIsExplained(t *testing.T) {
	t.Parallel()
	code, err := os.ReadFile("../replication/denials.go")
	if err != nil {
		t.Fatal(err)
	}
	reasons := regexp.MustCompile(`DenialReason = "(.*)"`).FindAllStringSubmatch(string(code), -1)
	if len(reasons) < 5 {
		t.Fatalf("only %d reasons were found in the code", len(reasons))
	}
	for _, name := range []string{"../docs/logs.md", "api/denials.go", "command/denials.go", "statuspage/page/denials.js"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, reason := range reasons {
			if !strings.Contains(string(text), reason[1]) {
				t.Errorf("%s does not explain the reason %s", name, reason[1])
			}
		}
	}
}
