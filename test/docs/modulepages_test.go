package docs

// caddyserver.com generates its module pages from the source, with github.com/caddyserver/moduledoc.
// It rejects a package that it cannot scan, and "caddy add-package" cannot install such a package.

import (
	"encoding/json"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
)

// maxSummary is the room for a module's first sentence in the site's lists.
const maxSummary = 115

var (
	// commentCode matches the parts of a comment that Markdown shows as they are.
	commentCode = regexp.MustCompile("(?m)^\t.*$|`[^`]*`")
	// markup matches characters that Markdown may interpret, Go's doc links and placeholders.
	markup = regexp.MustCompile("[*_<[{`]")
)

// The scanner rejects &T{} and constructors as arguments, and skips an ID that is not a literal.
func TestModulesAreRegisteredInScannableForm(t *testing.T) {
	t.Parallel()
	for id, typ := range pluginModules(t) {
		_, source := declaration(t, typ)
		for _, want := range []string{
			"caddy.RegisterModule(new(" + typ.Name() + "))",
			typ.Name() + `) CaddyModule() caddy.ModuleInfo { return caddy.ModuleInfo{ ID: "` + id + `",`,
		} {
			if !strings.Contains(strings.Join(strings.Fields(source), " "), want) {
				t.Errorf("the file that declares %s lacks %s", typ, want)
			}
		}
	}
}

func TestModulesAndOptionsAreDocumented(t *testing.T) {
	t.Parallel()
	for id, typ := range pluginModules(t) {
		// The site replaces the leading type name with the module's ID.
		decl, _ := declaration(t, typ)
		summary := new(doc.Package).Synopsis(decl.Doc.Text())
		if !strings.HasPrefix(summary, typ.Name()+" ") || !strings.HasSuffix(summary, ".") || len(summary) > maxSummary {
			t.Errorf("%s begins with %q, want a sentence about %s of at most %d bytes", id, summary, typ.Name(), maxSummary)
		}
		checkType(t, typ, nil)
	}
}

// pluginModules returns the struct types of the plugin's modules by ID.
func pluginModules(t *testing.T) map[string]reflect.Type {
	t.Helper()
	types := make(map[string]reflect.Type)
	for _, id := range caddy.Modules() {
		info, err := caddy.GetModule(id)
		must(t, err)
		if typ := element(reflect.TypeOf(info.New())); strings.HasPrefix(typ.PkgPath(), module) {
			types[id] = typ
		}
	}
	if types["lock"] == nil {
		t.Fatalf("got the modules %v, want lock among them", types)
	}
	return types
}

// element returns the named type behind pointers, slices and maps.
func element(typ reflect.Type) reflect.Type {
	for typ.Name() == "" && slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, typ.Kind()) {
		typ = typ.Elem()
	}
	return typ
}

// checkType checks one of the plugin's structs, and the fields that the scanner follows from it.
func checkType(t *testing.T, typ reflect.Type, parents []reflect.Type) {
	t.Helper()
	if !strings.HasPrefix(typ.PkgPath(), module) || typ.Kind() != reflect.Struct {
		return
	}
	if slices.Contains(parents, typ) {
		t.Errorf("%s contains itself, so the scanner would never finish", typ)
		return
	}
	decl, _ := declaration(t, typ)
	checkComment(t, typ.String(), decl.Doc.Text())
	comments := fieldComments(decl)
	for field := range typ.Fields() {
		name := typ.String() + "." + field.Name
		switch tag := field.Tag.Get("json"); {
		case !field.IsExported() || tag == "-":
			continue
		case tag != "":
			checkComment(t, name, comments[field.Name])
		case !field.Anonymous:
			if !strings.Contains(decl.Doc.Text(), "`"+strings.ToLower(field.Name)+"`") {
				t.Errorf("%s is missing from the page: add a JSON tag, or describe it in the type's comment", name)
			}
			continue
		}
		if element(field.Type) == reflect.TypeFor[json.RawMessage]() {
			tags, err := caddy.ParseStructTag(field.Tag.Get("caddy"))
			if err != nil || tags["namespace"] == "" || len(caddy.GetModules(tags["namespace"])) == 0 {
				t.Errorf("%s has the tag %q, want a namespace that has modules", name, field.Tag)
			}
		}
		checkType(t, element(field.Type), append(parents, typ))
	}
}

func checkComment(t *testing.T, name, comment string) {
	t.Helper()
	if comment == "" {
		t.Errorf("%s has no comment above it", name)
	}
	if found := markup.FindString(commentCode.ReplaceAllString(comment, "")); found != "" {
		t.Errorf("the comment of %s is shown as Markdown, so put the word with %q in backticks", name, found)
	}
}

func fieldComments(decl *ast.GenDecl) map[string]string {
	comments := make(map[string]string)
	for _, field := range decl.Specs[0].(*ast.TypeSpec).Type.(*ast.StructType).Fields.List {
		for _, name := range field.Names {
			comments[name.Name] = field.Doc.Text()
		}
	}
	return comments
}

// declaration returns the declaration of a type, and the text of its file.
func declaration(t *testing.T, typ reflect.Type) (*ast.GenDecl, string) {
	t.Helper()
	names, err := fs.Glob(repository, path.Join(".", strings.TrimPrefix(typ.PkgPath(), module), "*.go"))
	must(t, err)
	for _, name := range names {
		source := readFile(t, repository, name)
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.ParseComments)
		must(t, err)
		for _, decl := range file.Decls {
			decl, ok := decl.(*ast.GenDecl)
			if ok && decl.Tok == token.TYPE && decl.Specs[0].(*ast.TypeSpec).Name.Name == typ.Name() {
				return decl, source
			}
		}
	}
	t.Fatalf("found no declaration of %s", typ)
	return nil, ""
}
