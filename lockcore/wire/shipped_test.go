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
)

// exactNumbers are the 64-bit numbers that logs and answers have as JSON numbers: none of
// them gets to 2^53, from where on jq and browsers round. A generation has 33 bits, the
// others count what happened since a start.
var exactNumbers = regexp.MustCompile(`^(its_|last_)?generation$|^(granted|released|forced|expired|timed_out|refused|lag|count)$`)

var (
	logMethods = regexp.MustCompile(`^(Debug|Info|Warn|Error|DPanic|Panic|Fatal|Log|With|note)(Context|Attrs)?$`)
	bigFields  = regexp.MustCompile(`^(Uint64|Uintptr|Any|Reflect|Inline|Object)[ps]?$`)
	tokenNames = regexp.MustCompile(`^[tT]oken$|Token$`)
	jsonTag    = regexp.MustCompile(`json:"([^",]*)([^"]*)"`)
)

// TestTokensAreStringsInLogsAndJSON goes through all code that is shipped, so that a new
// log line or field cannot have a token that its readers round.
func TestTokensAreStringsInLogsAndJSON(t *testing.T) {
	if testing.Short() {
		t.Skip("parses the whole module")
	}
	t.Parallel()
	places, seen := token.NewFileSet(), 0
	module := os.DirFS("../..")
	err := fs.WalkDir(module, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(module, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(places, name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		// What nodes send each other is read by Go alone.
		betweenNodes := strings.HasPrefix(name, "replication/")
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
		t.Fatalf("%d calls were looked at: %v", seen, err)
	}
}

// loggedNumber returns what a call logs as a number that may be rounded.
func loggedNumber(call *ast.CallExpr) string {
	method, is := call.Fun.(*ast.SelectorExpr)
	if !is || len(call.Args) == 0 {
		return ""
	}
	if pkg, is := method.X.(*ast.Ident); is && (pkg.Name == "zap" || pkg.Name == "slog") && bigFields.MatchString(method.Sel.Name) {
		name := "a field"
		if literal, is := call.Args[0].(*ast.BasicLit); is {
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
			if f, is := n.Fun.(*ast.SelectorExpr); is && f.Sel.Name == "FormatToken" {
				return false
			}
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
	if pointer, is := kind.(*ast.StarExpr); is {
		kind = pointer.X
	}
	tag := jsonTag.FindStringSubmatch(field.Tag.Value)
	if named, is := kind.(*ast.Ident); !is || named.Name != "uint64" || tag == nil ||
		strings.Contains(tag[2], ",string") || exactNumbers.MatchString(tag[1]) {
		return ""
	}
	return tag[1]
}
