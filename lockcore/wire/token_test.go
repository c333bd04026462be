package wire_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/sources"
)

// exactNumbers are the 64-bit fields that may be JSON numbers. They stay below 2^53, where jq and
// browsers start to round. A generation has 33 bits, and the others count events.
var exactNumbers = regexp.MustCompile(`^(its_|last_)?generation$|^(granted|released|forced|expired|timed_out|refused|lag|count|term)$` +
	`|^(conflicts|expired_waited|denied|failovers|failed_handoffs|lost_changes)$`)

var (
	logMethods = regexp.MustCompile(`^(Debug|Info|Warn|Error|DPanic|Panic|Fatal|Log|With|note)(Context|Attrs)?$`)
	bigFields  = regexp.MustCompile(`^(Uint64|Uintptr|Any|Reflect|Inline|Object)[ps]?$`)
	tokenNames = regexp.MustCompile(`^[tT]oken$|Token$`)
	jsonTag    = regexp.MustCompile(`json:"([^",]*)([^"]*)"`)
)

// This test scans all non-test code, so that no new log line or JSON field has a token as a number.
func TestTokensAreStringsInLogsAndJSON(t *testing.T) {
	if testing.Short() {
		t.Skip("parses the whole module")
	}
	t.Parallel()
	places, seen := token.NewFileSet(), 0
	module := os.DirFS("../..")
	err := sources.Walk(module, func(name string) error {
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		source, err := fs.ReadFile(module, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(places, name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		// Only Go reads the JSON between nodes.
		betweenNodes := strings.HasPrefix(name, "replication/") || name == "internal/jobstate/runs.go"
		ast.Inspect(file, func(n ast.Node) bool {
			rounded := ""
			switch n := n.(type) {
			case *ast.CallExpr:
				rounded = loggedNumber(n)
				seen++
			case *ast.Field:
				if !betweenNodes {
					rounded = fieldNumber(n)
				}
			}
			if rounded != "" {
				t.Errorf("%s: %s becomes a JSON number; write wire.FormatToken(…), or \",string\" into the field's tag",
					places.Position(n.Pos()), rounded)
			}
			return true
		})
		return nil
	})
	if err != nil || seen < 1000 {
		t.Fatalf("inspected %d calls with error %v, want at least 1000 and nil", seen, err)
	}
}

// loggedNumber returns the name of a number in a log call that readers may round, or "".
func loggedNumber(call *ast.CallExpr) string {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) == 0 {
		return ""
	}
	if pkg, ok := method.X.(*ast.Ident); ok && (pkg.Name == "zap" || pkg.Name == "slog") && bigFields.MatchString(method.Sel.Name) {
		name := "a field"
		if literal, ok := call.Args[0].(*ast.BasicLit); ok {
			name = strings.Trim(literal.Value, `"`)
		}
		if !exactNumbers.MatchString(name) {
			return name
		}
	}
	if !logMethods.MatchString(method.Sel.Name) {
		return ""
	}
	for _, arg := range call.Args {
		if name := bareToken(arg); name != "" {
			return name
		}
	}
	return ""
}

// bareToken returns the name of a token in an expression that does not format it.
func bareToken(arg ast.Expr) (name string) {
	ast.Inspect(arg, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			if f, ok := n.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == "FormatToken" {
				return false
			}
		case *ast.FuncLit:
			return n != arg // A callback is not a logged value.
		case *ast.SelectorExpr:
			// In token.Field, token is a struct and not a number.
			_, simple := n.X.(*ast.Ident)
			return !simple || tokenNames.MatchString(n.Sel.Name)
		case *ast.Ident:
			if tokenNames.MatchString(n.Name) {
				name = n.Name
			}
		}
		return true
	})
	return name
}

// fieldNumber returns the JSON name of a 64-bit field that may be rounded.
func fieldNumber(field *ast.Field) string {
	if field.Tag == nil {
		return ""
	}
	kind := field.Type
	if pointer, ok := kind.(*ast.StarExpr); ok {
		kind = pointer.X
	}
	tag := jsonTag.FindStringSubmatch(field.Tag.Value)
	if named, ok := kind.(*ast.Ident); !ok || named.Name != "uint64" || tag == nil ||
		strings.Contains(tag[2], ",string") || exactNumbers.MatchString(tag[1]) {
		return ""
	}
	return tag[1]
}
