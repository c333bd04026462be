package logs

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/sources"
)

const repository = "../../"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(repository + path)
	must(t, err)
	return string(text)
}

// eachServerFile calls do for each source file that may write to the server's log. Package command
// is excluded because it writes to the terminal.
func eachServerFile(t *testing.T, do func(path, code string)) {
	t.Helper()
	include := regexp.MustCompile(`^(caddymodule|internal|replication)/.*\.go$`)
	exclude := regexp.MustCompile(`/(sim|mutants|testdata|command)/|_test\.go$`)
	must(t, sources.Walk(os.DirFS(repository), func(path string) error {
		if include.MatchString(path) && !exclude.MatchString(path) {
			do(path, readFile(t, path))
		}
		return nil
	}))
}

// logCall is a place in the code that logs a line.
type logCall struct{ position, message, event, level string }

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
			if call := parseLogCall(n); call.message != "" {
				call.position = fset.Position(n.Pos()).String()
				calls = append(calls, call)
			}
		}
	})
	return calls, literals
}

// parseLogCall recognizes zap's calls, package role's note(warn, event, message, …), and package peer's
// problem{event, reason, message}. For any other node, the result has no message.
func parseLogCall(n ast.Node) logCall {
	if value, ok := n.(*ast.CompositeLit); ok && len(value.Elts) == 3 && types.ExprString(value.Type) == "problem" {
		return logCall{level: "warn", event: literal(value.Elts[0]), message: message(value.Elts[2])}
	}

	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return logCall{}
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return logCall{}
	}
	switch name, args := method.Sel.Name, call.Args; {
	case name == "note" && len(args) >= 3:
		level := "warn"
		if types.ExprString(args[0]) == "false" {
			level = "info"
		}
		return logCall{level: level, event: literal(args[1]), message: message(args[2])}
	case name == "Debug", name == "Info", name == "Warn", name == "Error":
		return logCall{level: strings.ToLower(name), event: eventField(call), message: message(args[0])}
	}
	return logCall{}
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

// message returns the text of a string literal, or of a sum that begins with one. … stands for a variable.
func message(n ast.Node) string {
	sum, ok := n.(*ast.BinaryExpr)
	if !ok || message(sum.X) == "" {
		return literal(n)
	}
	return message(sum.X) + cmp.Or(literal(sum.Y), "…")
}

// literal returns the value of a string literal, or "" for any other node.
func literal(n ast.Node) (text string) {
	if value, ok := n.(*ast.BasicLit); ok && value.Kind == token.STRING {
		text, _ = strconv.Unquote(value.Value)
	}
	return text
}
